package testbed

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/leasehold/leasehold/jepsen/internal/wait"
	"github.com/leasehold/leasehold/jepsen/nemesis"
)

// packetNetwork is the network of modes Root and UserNS. Each node has a network namespace with one interface. The harness reads the packets from
// each interface, and passes them on to the interface of their destination, or drops them. Both ends use the kernel's TCP, so lost packets
// are sent again as in a real network. Clients are in the harness's own namespace.
type packetNetwork struct {
	nodes     []string
	links     *links
	endpoints map[string]*endpoint // nodes, and nemesis.Client
	at        map[netip.Addr]*endpoint
	running   sync.WaitGroup
	ctx       context.Context // ends at close
	cancel    context.CancelFunc
}

// endpoint is an end of the network: a node or the clients.
type endpoint struct {
	name    string
	address netip.Addr
	tunnel  *os.File
	thread  *nodeThread // nil for nemesis.Client

	dropped, etcd atomic.Int64 // see traffic
}

const (
	interfaceName = "jepsen"
	largestPacket = 9000 // bytes
	clientHost    = 254
	apiPort       = 7443
	peerPort      = 7543
	etcdPort      = 7643

	// packetsUnderWay bounds the delayed packets of a direction. Further packets are lost, as in a router.
	packetsUnderWay = 8192
	// clientPatience is how long a client's data may stay unacknowledged before its connection counts as broken.
	clientPatience = 5 * time.Second
	// insidePatience bounds how long a connection of the harness itself may block the node's thread.
	insidePatience = time.Second
)

func newPacketNetwork(nodes []string) (network, error) {
	w := &packetNetwork{nodes: nodes, links: newLinks(), endpoints: map[string]*endpoint{}, at: map[netip.Addr]*endpoint{}}
	w.ctx, w.cancel = context.WithCancel(context.Background())
	if err := w.createEndpoints(); err != nil {
		w.close()
		return nil, err
	}
	return w, nil
}

func (w *packetNetwork) createEndpoints() error {
	add := func(name string, host byte) *endpoint {
		p := &endpoint{name: name, address: netip.AddrFrom4([4]byte{10, 231, 0, host})}
		w.endpoints[name], w.at[p.address] = p, p
		return p
	}
	client := add(nemesis.Client, clientHost)
	var err error
	if client.tunnel, err = openTunnel(interfaceName, client.address, largestPacket); err != nil {
		return err
	}
	for i, node := range w.nodes {
		p := add(node, byte(i+1))
		p.thread = startNodeThread()
		err := p.thread.do(func() (err error) {
			if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
				return fmt.Errorf("failed to create a network namespace: %w", err)
			}
			if err := interfaceUp("lo", nil, 0); err != nil {
				return err
			}
			p.tunnel, err = openTunnel(interfaceName, p.address, largestPacket)
			return err
		})
		if err != nil {
			return err
		}
	}
	for _, p := range w.endpoints {
		w.running.Go(func() { w.carry(p) })
	}
	return nil
}

// carry passes on the packets from an endpoint, until its tunnel is closed.
func (w *packetNetwork) carry(from *endpoint) {
	delayed := map[*endpoint]chan piece{} // by destination
	for _, to := range w.endpoints {
		queue := make(chan piece, packetsUnderWay)
		defer close(queue)
		delayed[to] = queue
		w.running.Go(func() { w.deliver(queue, to) })
	}
	buffer := make([]byte, largestPacket)
	for {
		n, err := from.tunnel.Read(buffer)
		if err != nil {
			return
		}
		p := packet(buffer[:n])
		address, ok := p.destination()
		if to := w.at[address]; ok && to != nil && to != from {
			w.pass(from, to, p, delayed[to])
		}
	}
}

// deliver passes delayed packets on in their order, none before it is due.
func (w *packetNetwork) deliver(queue <-chan piece, to *endpoint) {
	for next := range queue {
		if wait.For(w.ctx, time.Until(next.due)) {
			_, _ = to.tunnel.Write(next.bytes)
		}
	}
}

// pass treats a packet as the condition of its direction says. Writing to a tunnel fails only if it is closed or the endpoint has no memory
// for the packet. Then the packet is lost like any other.
func (w *packetNetwork) pass(from, to *endpoint, p packet, delayed chan<- piece) {
	d := direction{from.name, to.name}
	c, _ := w.links.at(d)
	if p.port() == etcdPort {
		to.etcd.Add(1)
	}
	switch {
	case c.Drop, c.Loss > 0 && !c.Reset && rand.Float64() < c.Loss:
		from.dropped.Add(1)
		to.dropped.Add(1)
	case c.Reset && p.reset() != nil:
		_, _ = from.tunnel.Write(p.reset())
	case c.Delay > 0 || c.Jitter > 0:
		select {
		case delayed <- piece{bytes: slices.Clone(p), due: time.Now().Add(delayOf(c))}:
		default:
		}
	default:
		_, _ = to.tunnel.Write(p)
	}
}

func (w *packetNetwork) addresses(node string) addresses {
	at := func(node string, port uint16) string {
		return netip.AddrPortFrom(w.endpoints[node].address, port).String()
	}
	a := addresses{api: at(node, apiPort), peer: at(node, peerPort), public: at(node, apiPort), peers: map[string]string{}}
	a.etcd, a.publicEtcd = at(node, etcdPort), at(node, etcdPort)
	for _, other := range w.nodes {
		a.peers[other] = at(other, peerPort)
	}
	return a
}

func (w *packetNetwork) traffic(node string) traffic {
	return traffic{dropped: w.endpoints[node].dropped.Load(), etcd: w.endpoints[node].etcd.Load()}
}

func (w *packetNetwork) thread(node string) *nodeThread       { return w.endpoints[node].thread }
func (w *packetNetwork) set(d direction, c nemesis.Condition) { w.links.set(d, c) }
func (w *packetNetwork) up(string) error                      { return nil }
func (w *packetNetwork) down(string)                          {}

func (w *packetNetwork) dial(ctx context.Context, address string) (net.Conn, error) {
	dialer := net.Dialer{Control: func(_, _ string, c syscall.RawConn) (err error) {
		failed := c.Control(func(fd uintptr) {
			err = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(clientPatience.Milliseconds()))
		})
		return errors.Join(err, failed)
	}}
	return dialer.DialContext(ctx, "tcp4", address)
}

// inside dials on the node's own thread. There the connection is inside the node's namespace, and crosses no link.
func (w *packetNetwork) inside(ctx context.Context, node string) (conn net.Conn, err error) {
	dialer := net.Dialer{Timeout: insidePatience}
	err = w.endpoints[node].thread.do(func() (err error) {
		conn, err = dialer.DialContext(ctx, "tcp4", w.addresses(node).api)
		return err
	})
	return conn, err
}

func (w *packetNetwork) close() {
	w.cancel()
	for _, p := range w.endpoints {
		if p.tunnel != nil {
			p.tunnel.Close()
		}
		if p.thread != nil {
			p.thread.close()
		}
	}
	w.running.Wait()
}
