// Package lease has the rules for objects of the kind Lease: validation of the spec, equality and expiry. Package object has the rules
// that all kinds share. The rules follow the coordination.k8s.io/v1 strategy of kube-apiserver 1.37, except those of protect.go.
//
// All functions depend on their arguments alone, change none of them, and return faults as a field.ErrorList. The package does not
// know HTTP, the store or users.
package lease
