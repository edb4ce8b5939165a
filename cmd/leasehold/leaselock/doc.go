// Package leaselock moves the lock of a client-go elector from one server to another while the elector's replicas keep running.
//
// It is a module of its own that asks for old versions of Go and client-go, so that importing it raises neither. It must not import
// Leasehold's main module. It starts no goroutines.
package leaselock
