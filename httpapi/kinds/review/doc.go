// Package review has the rules for the reviews by which users ask for their own name and rights: the kinds, validation, and which
// selectors are ignored. The rules follow kube-apiserver 1.37.
//
// All functions depend on their arguments alone. The package does not know HTTP, users or rights.
package review
