// Package namespace has the rules for objects of the kind Namespace: validation, defaults, changes and deletion, as in
// kube-apiserver 1.37. Package object has the rules that all kinds share. Implied makes the Namespace that clients see where none
// was created.
//
// All functions depend on their arguments alone, and return faults as a field.ErrorList. The package does not know HTTP, the store or users.
package namespace
