// Package leases is the command leases: who holds which Lease, since when, and who is about to lose it.
//
// It only lists and watches Leases, so it works with any server of the Kubernetes API. It judges a Lease at the last time when the server
// was known to answer, so a lost connection expires nothing. Text from the server is escaped before it is printed. The function watch
// owns the goroutine that follows the server.
package leases
