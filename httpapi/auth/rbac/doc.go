// Package rbac implements auth.Rights as Kubernetes' role-based access control. Rights come from the operator's manifests of Roles,
// ClusterRoles and their bindings, from the default roles of a cluster, and from the rules for nodes and locks.
//
// A Policy is immutable, and is made only if all manifests are valid. Only Files uses the file system. The package runs no
// goroutines and does not log.
package rbac
