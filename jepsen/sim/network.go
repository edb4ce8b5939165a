package sim

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/jepsen/nemesis"
)

var (
	errReset   = fmt.Errorf("simulated network: %w", syscall.ECONNRESET)
	errRefused = fmt.Errorf("simulated network: %w", syscall.ECONNREFUSED)
)

// network connects machines. A machine has a node's ID, or nemesis.Client for all clients together.
type network struct {
	base time.Duration // that a packet takes without faults
	seed uint64

	mu        sync.Mutex          // guards what follows
	links     map[[2]string]*link // from, to
	frozen    map[string]int      // for each machine, the sum of its freezes
	listeners map[string]*listener
	conns     map[*conn]struct{} // the ends that are open
}

// newNetwork links all machines.
func newNetwork(machines []string, base time.Duration, seed uint64) *network {
	n := &network{
		base: base, seed: seed, links: make(map[[2]string]*link), frozen: make(map[string]int),
		listeners: make(map[string]*listener), conns: make(map[*conn]struct{}),
	}
	for _, machine := range machines {
		n.add(machine)
	}
	return n
}

// add links a machine to all others, unless it is known.
func (n *network) add(machine string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if _, known := n.frozen[machine]; known {
		return
	}
	n.frozen[machine] = 0
	for _, other := range slices.Sorted(maps.Keys(n.frozen)) {
		for _, ends := range [][2]string{{machine, other}, {other, machine}} {
			l := newLink(n.base, n.seed+uint64(len(n.links)))
			l.frozen, n.links[ends] = n.frozen[other], l
		}
	}
}

func (n *network) link(from, to string) *link {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.links[[2]string{from, to}]
}

// set sets the condition of a link. A reset breaks existing connections at once, in both directions.
func (n *network) set(from, to string, c nemesis.Condition) error {
	l := n.link(from, to)
	if l == nil {
		return fmt.Errorf("there is no link from %q to %q", from, to)
	}
	l.set(c)
	if c.Reset {
		n.mu.Lock()
		defer n.mu.Unlock()
		for end := range n.conns {
			if end.in.link == l || end.out.link == l {
				end.in.fail(errReset)
				end.out.fail(errReset)
			}
		}
	}
	return nil
}

// freeze holds back all traffic from and to a machine if by is 1, and releases it if by is -1.
func (n *network) freeze(machine string, by int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.frozen[machine] += by
	for ends, l := range n.links {
		if ends[0] == machine || ends[1] == machine {
			l.freeze(by)
		}
	}
}

// disconnect prevents further connections of a process, and returns its ends of those that are open.
func (n *network) disconnect(of *process) (ends []*conn) {
	n.mu.Lock()
	defer n.mu.Unlock()
	of.offline = true
	for c := range n.conns {
		if c.proc == of {
			ends = append(ends, c)
		}
	}
	return ends
}

// hangUp closes all connections of a process, as the kernel does when a process ends.
func (n *network) hangUp(of *process) {
	for _, c := range n.disconnect(of) {
		c.close(errReset)
	}
}

// powerOff stops all connections of a process, and the other sides notice nothing. powerOn resets them, as the machine does after it boots.
func (n *network) powerOff(of *process) (powerOn func()) {
	ends := n.disconnect(of)
	for _, c := range ends {
		c.in.silence()
		c.out.silence()
	}
	return sync.OnceFunc(func() {
		for _, c := range ends {
			c.out.reset()
		}
	})
}

// listen opens a service of a node. It replaces an earlier listener.
func (n *network) listen(of *process, service string) *listener {
	l := &listener{network: n, proc: of, incoming: make(chan *conn), closed: make(chan struct{})}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.listeners[of.id+"/"+service] = l
	return l
}

// dial connects a node to a service of another. That takes as long as a packet there and one back.
func (n *network) dial(ctx context.Context, from *process, to, service string) (net.Conn, error) {
	there, back := n.link(from.id, to), n.link(to, from.id)
	if there == nil {
		return nil, fmt.Errorf("dial %s: no such machine", to)
	}
	for _, way := range []*link{there, back} {
		if err := way.pass(ctx); err != nil {
			return nil, fmt.Errorf("dial %s: %w", to, err)
		}
	}
	n.mu.Lock()
	l := n.listeners[to+"/"+service]
	if l == nil || l.proc.offline || from.offline || there.resets() || back.resets() {
		n.mu.Unlock()
		return nil, fmt.Errorf("dial %s: %w", to, errRefused)
	}
	near := &conn{network: n, proc: from, remote: to, service: service, in: newStream(back), out: newStream(there)}
	far := &conn{network: n, proc: l.proc, remote: from.id, service: service, in: near.out, out: near.in}
	n.conns[near], n.conns[far] = struct{}{}, struct{}{}
	n.mu.Unlock()
	select {
	case l.incoming <- far:
		return near, nil
	case <-l.closed:
	case <-ctx.Done():
	}
	near.close(io.EOF)
	far.close(io.EOF)
	return nil, fmt.Errorf("dial %s: %w", to, cmp.Or(ctx.Err(), errRefused))
}

// listener is an open service of a node.
type listener struct {
	network  *network
	proc     *process
	incoming chan *conn
	closing  sync.Once
	closed   chan struct{}
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.incoming:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.closing.Do(func() { close(l.closed) })
	return nil
}

// Addr returns the node's ID, because Raft must know the node by it.
func (l *listener) Addr() net.Addr { return address(l.proc.id) }

type address string

func (address) Network() string  { return "simulated" }
func (a address) String() string { return string(a) }

// raftLayer is the stream layer of a node's Raft transport.
type raftLayer struct{ *listener }

func (l raftLayer) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(l.proc.ctx, timeout)
	defer cancel()
	return l.network.dial(ctx, l.proc, string(to), serviceRaft)
}

// Close also closes the connections, which Raft's transport leaves open.
func (l raftLayer) Close() error {
	for _, c := range l.network.disconnect(l.proc) {
		if c.service == serviceRaft {
			c.close(io.EOF)
		}
	}
	return l.listener.Close()
}

// The services of a node.
const (
	serviceRaft  = "raft"
	serviceCalls = "calls"
	servicePeers = "peers" // the product's peer port, which replaces the two above in a trial
	serviceEtcd  = "etcd"
)

// conn is one end of a connection.
type conn struct {
	network *network
	proc    *process // the process at this end
	remote  string   // the machine at the other end
	service string
	in, out *stream
}

func (c *conn) Read(p []byte) (int, error)  { return c.in.Read(p) }
func (c *conn) Write(p []byte) (int, error) { return c.out.Write(p) }

// Close closes this end. The other end notices it after the delay of the link.
func (c *conn) Close() error {
	c.close(io.EOF)
	return nil
}

// close closes this end. The other end reads reason as its error.
func (c *conn) close(reason error) {
	c.out.end(reason)
	c.in.shutDown()
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	delete(c.network.conns, c)
}

func (c *conn) LocalAddr() net.Addr  { return address(c.proc.id) }
func (c *conn) RemoteAddr() net.Addr { return address(c.remote) }

func (c *conn) SetDeadline(t time.Time) error {
	c.in.setReadDeadline(t)
	c.out.setWriteDeadline(t)
	return nil
}

func (c *conn) SetReadDeadline(t time.Time) error  { c.in.setReadDeadline(t); return nil }
func (c *conn) SetWriteDeadline(t time.Time) error { c.out.setWriteDeadline(t); return nil }
