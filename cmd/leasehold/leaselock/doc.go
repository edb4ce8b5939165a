// Package leaselock helps Go programs elect a leader with Leasehold and client-go.
//
//   - [LoadConfig] connects to all nodes of a cluster, without a load balancer.
//   - [Lead] runs a function while the process holds a Lease.
//   - [Releasing] lets a controller-runtime manager release its Lease safely at shutdown.
//   - [Both] combines two locks, to migrate a controller or to run it in several Kubernetes clusters.
//
// It is a module of its own that asks for old versions of Go and client-go, so that importing it raises neither. It must not import
// Leasehold's main module. Nothing needs to be closed: background work is started by calls and requests, and idle connections expire.
package leaselock
