// Package admin holds the paths below /leasehold/v1/ by which operators look at a cluster and change it: the JSON types, the handlers that a
// node serves, and the client that the commands use.
//
// The handlers ask a node through small interfaces. The client prefers a node that is ready, so that commands work while another node is dead
// or hangs. ServeLocally answers the same status on a Unix socket in the data directory; its goroutine ends when the caller stops it.
package admin
