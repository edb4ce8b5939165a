package testbed

import (
	"context"
	"net"

	"github.com/leasehold/leasehold/jepsen/nemesis"
)

// network connects the nodes with each other and with clients.
type network interface {
	// addresses returns where a node listens, and where it finds the others.
	addresses(node string) addresses
	// thread returns the thread that starts a node's processes in the right network namespace.
	thread(node string) *nodeThread
	// set changes the condition of a direction. The caller has checked both.
	set(direction, nemesis.Condition)
	// up is called before a node's process starts, and down after it has ended. Calls for one node alternate.
	up(node string) error
	down(node string)
	// dial connects to a public address as a client does. inside reaches a node's API past all faults; only the harness itself uses it.
	dial(ctx context.Context, address string) (net.Conn, error)
	inside(ctx context.Context, node string) (net.Conn, error)
	// traffic returns the counts of a node's packets so far.
	traffic(node string) traffic
	// close removes the network. All nodes must be down.
	close()
}

// traffic counts packets of one node.
type traffic struct {
	dropped int64 // from and to it, by a fault
	etcd    int64 // to its etcd port
}

// addresses are the addresses of one node, each as host:port.
type addresses struct {
	api    string            // where its API listens
	peer   string            // where it listens for its peers
	public string            // where clients reach the API
	peers  map[string]string // where it reaches every node, itself included

	etcd, publicEtcd string // like api and public, for its etcd port
}
