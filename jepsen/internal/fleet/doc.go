// Package fleet simulates hosts that renew a Lease each, as kubelets do. Every host has its own client-go client, certificate and connection.
//
// The hosts run in a process of their own (Serve), so that they can be pinned to other CPUs than the servers. A Client controls that process,
// and Judge checks its counts.
package fleet
