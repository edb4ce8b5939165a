package testbed

import (
	"context"
	"errors"
	"net"

	"github.com/leasehold/leasehold/jepsen/nemesis"
)

// proxyNetwork is the network of mode Proxy. Each endpoint reaches each node through its own port of the harness. So the nodes see each
// other at different addresses.
type proxyNetwork struct {
	links    *links
	starter  *nodeThread // one for all nodes, because they share their namespaces
	reserved []*port
	nodes    map[string]addresses
	ports    []*proxyPort
}

// newProxyNetwork returns such a network. If direct is set, it has no ports of the harness, and ignores all conditions.
func newProxyNetwork(nodes []string, direct bool) (network, error) {
	n := &proxyNetwork{links: newLinks(), starter: startNodeThread(), nodes: map[string]addresses{}}
	// Each node listens at three ports, and is reached through two for the clients and one for each other node.
	for range len(nodes) * (len(nodes) + 4) {
		p, err := reservePort()
		if err != nil {
			n.close()
			return nil, err
		}
		n.reserved = append(n.reserved, p)
	}
	used := 0
	next := func() string {
		used++
		return n.reserved[used-1].address
	}
	proxy := func(way direction, to string) string {
		if direct {
			return to
		}
		p := newProxyPort(n.links, way, next(), to)
		n.ports = append(n.ports, p)
		return p.address
	}
	for _, node := range nodes {
		api, peer, etcd, clients := next(), next(), next(), direction{nemesis.Client, node}
		n.nodes[node] = addresses{api: api, peer: peer, public: proxy(clients, api), etcd: etcd, publicEtcd: proxy(clients, etcd), peers: map[string]string{node: peer}}
	}
	for _, from := range nodes {
		for _, to := range nodes {
			if from != to {
				n.nodes[from].peers[to] = proxy(direction{from, to}, n.nodes[to].peer)
			}
		}
	}
	return n, nil
}

func (n *proxyNetwork) addresses(node string) addresses { return n.nodes[node] }

func (n *proxyNetwork) traffic(string) traffic { return traffic{} }

func (n *proxyNetwork) thread(string) *nodeThread { return n.starter }

func (n *proxyNetwork) set(d direction, c nemesis.Condition) {
	n.links.set(d, c)
	for _, p := range n.ports {
		if c.Reset && (p.way == d || p.way == d.back()) {
			p.reset()
		}
	}
}

func (n *proxyNetwork) up(node string) (err error) {
	for _, p := range n.ports {
		if p.way.to == node {
			err = errors.Join(err, p.open())
		}
	}
	return err
}

func (n *proxyNetwork) down(node string) {
	for _, p := range n.ports {
		if p.way.to == node {
			p.shut()
		}
	}
}

func (n *proxyNetwork) dial(ctx context.Context, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp4", address)
}

func (n *proxyNetwork) inside(ctx context.Context, node string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp4", n.nodes[node].api)
}

func (n *proxyNetwork) close() {
	for _, p := range n.ports {
		p.close()
	}
	for _, p := range n.reserved {
		p.release()
	}
	n.starter.close()
}
