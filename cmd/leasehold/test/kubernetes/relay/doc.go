// Package relay tests the live move at the level of the etcd port: `leasehold move`, three nodes and a real etcd, all in this process.
// It must not import k8s.io/kubernetes, which takes minutes to build.
package relay
