// Package object has the rules that all kinds share. They concern metadata, and what the server itself writes there: system fields,
// generated names, deletion marks. They follow kube-apiserver 1.37.
//
// The clock and the uid are arguments. Faults are returned as a field.ErrorList or as errors of this package. The package does not
// know HTTP, the store, users or any one kind. It never changes an argument named current. It may change an argument named next,
// which is the caller's own copy.
package object
