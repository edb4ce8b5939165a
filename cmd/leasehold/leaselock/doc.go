// Package leaselock implements leader election for Go programs that use Leasehold and client-go.
//
//   - [LoadConfig] returns a client configuration that fails over between the nodes of a Leasehold cluster, without a load balancer.
//   - [Lead] runs a function while the process holds a Lease.
//   - [Releasing] lets a controller-runtime manager release its Lease safely at shutdown.
//   - [Both] combines two locks, to move a controller's lock to another server or to run a controller in several Kubernetes clusters.
//
// The package is a separate module that supports old versions of Go and client-go, so importing it does not force an upgrade. It does not
// depend on Leasehold's main module. Nothing needs to be closed: background work runs only on demand, and idle connections time out.
package leaselock
