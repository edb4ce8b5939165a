// Package proxy is the command proxy. It balances TCP connections over the API ports, or the etcd ports, of a cluster's nodes.
//
// It promises that a new connection goes to a node that reports that it is ready, as long as there is one, and that no
// connection stays with a node that is not ready while another one is. It does not terminate TLS: clients see the node's
// certificate, and client certificates pass through.
//
// Run owns the balancer's goroutines: one that accepts, one that logs connections, one for each backend's health, two for each connection.
package proxy
