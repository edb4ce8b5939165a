package memory

import (
	"container/list"
	"context"
	"crypto/x509"
	"math"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// Below smallLimit a node also bounds the kernel's send buffers, which cgroup v2 counts as its memory. Each can grow to 4 MiB.
	smallLimit = 4 << 30
	maxUnsent  = 16 << 10 // bytes that a connection's buffer holds beyond those on their way
)

// Listener returns a listener whose connections c knows. Under a small limit it calls stalled, from a write, whenever the connections that
// wait for their clients hold an eighth of the limit.
func (c *Clients) Listener(inner net.Listener, limit Limit, stalled func()) net.Listener {
	l := &listener{Listener: inner, clients: c, maxWriting: math.MaxInt64, stalled: stalled}
	if tcp, ok := inner.(*net.TCPListener); ok && limit < smallLimit {
		limitUnsent(tcp)
		l.maxWriting = max(1, int64(limit)/8/unsentBytes)
	}
	return l
}

type listener struct {
	net.Listener
	clients    *Clients
	maxWriting int64
	stalled    func()
	calling    atomic.Bool // stalled is running
}

func (l *listener) Accept() (net.Conn, error) {
	accepted, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	conn := &connection{Conn: accepted, listener: l, closed: make(chan struct{})}
	l.clients.open.Store(accepted.RemoteAddr(), conn)
	if victim := l.clients.add(conn); victim != nil {
		victim.abort()
	}
	return conn, nil
}

type connection struct {
	net.Conn
	listener    *listener
	user        atomic.Pointer[string]           // of the last authenticated request, nil before the first
	certificate atomic.Pointer[x509.Certificate] // see Certificates
	requests    atomic.Int64                     // estimate for the requests in progress
	received    atomic.Int64                     // bytes since a request last ended
	writing     atomic.Bool                      // TLS makes one write at a time
	broken      atomic.Bool                      // a write has failed, or the connection is being shed
	closed      chan struct{}
	closing     sync.Once
	idle        atomic.Pointer[time.Timer]      // closes it; nil until it is first idle
	context     atomic.Pointer[context.Context] // set by Observe

	// Guarded by admission.mu.
	queue   *list.List // nil once the connection is closed or evicted
	element *list.Element
	owner   string // the user for whom it was admitted
}

func (c *connection) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.received.Add(int64(n))
	return n, err
}

func (c *connection) Write(p []byte) (int, error) {
	l := c.listener
	c.writing.Store(true)
	defer c.endWrite()
	if l.clients.writing.Add(1) > l.maxWriting && l.calling.CompareAndSwap(false, true) {
		l.stalled()
		l.calling.Store(false)
	}
	n, err := c.Conn.Write(p)
	if err != nil {
		c.broken.Store(true)
	}
	return n, err
}

// endWrite counts the end of a write once. Close calls it too, so that a shed connection counts no longer.
func (c *connection) endWrite() {
	if c.writing.Swap(false) {
		c.listener.clients.writing.Add(-1)
	}
}

// Closed returns a channel that is closed with the connection.
func (c *connection) Closed() <-chan struct{} { return c.closed }

func (c *connection) abort() {
	c.broken.Store(true)
	_ = c.Close()
}

// Close resets a broken connection. Otherwise the kernel would keep its unsent bytes for minutes.
func (c *connection) Close() error {
	c.listener.clients.open.Delete(c.RemoteAddr())
	c.listener.clients.remove(c)
	c.closing.Do(func() { close(c.closed) })
	c.stopIdle()
	c.endWrite()
	if tcp, ok := c.Conn.(*net.TCPConn); ok && c.broken.Load() {
		_ = tcp.SetLinger(0)
	}
	return c.Conn.Close()
}
