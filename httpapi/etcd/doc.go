// Package etcd serves Leases and LeaseCandidates by etcd's gRPC protocol, so that a kube-apiserver can store them here
// (--etcd-servers-overrides). They are the objects of the HTTP API, and mod_revision is their resourceVersion.
//
// The package answers the calls that kube-apiserver makes, and Unimplemented to all others. Reads are linearizable, a
// transaction is applied at most once, and a progress notification is never ahead of an event. Errors have etcd's codes
// and texts, since clients compare both. The package applies no Kubernetes rule: kube-apiserver has authenticated,
// admitted and validated each write.
//
// During a move the port relays to the cluster's main etcd instead: see router.go.
//
// gRPC owns the goroutines of calls. A watch stream has some more, which end with it.
package etcd
