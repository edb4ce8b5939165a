package devtest

import (
	"errors"
	"net"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

// Relay forwards TCP connections to one address. While it is cut it forwards nothing, and neither end gets an error: connections stay
// open, new ones are accepted, and bytes that were sent meanwhile arrive after Heal, as over a network.
type Relay struct {
	listener net.Listener
	to       string
	running  sync.WaitGroup

	mu     sync.Mutex // guards what follows
	open   chan struct{}
	conns  map[net.Conn]struct{}
	closed bool
}

// StartRelay runs a relay to an address until the end of the test.
func StartRelay(t *testing.T, to string) *Relay {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	r := &Relay{listener: listener, to: to, open: make(chan struct{}), conns: map[net.Conn]struct{}{}}
	close(r.open)
	r.running.Go(r.accept)
	t.Cleanup(r.Close)
	return r
}

// Address returns where the relay listens.
func (r *Relay) Address() string { return r.listener.Addr().String() }

func (r *Relay) accept() {
	for {
		from, err := r.listener.Accept()
		if err != nil {
			return
		}
		r.running.Go(func() { r.pass(from) })
	}
}

func (r *Relay) pass(from net.Conn) {
	if !r.own(from) {
		return
	}
	defer r.disown(from)
	<-r.passable()
	to, err := net.Dial("tcp", r.to)
	if err != nil || !r.own(to) {
		return
	}
	defer r.disown(to)
	var pumps sync.WaitGroup
	pump := func(out, in net.Conn) {
		defer func() { errors.Join(out.Close(), in.Close()) }()
		buffer := make([]byte, 64<<10)
		for {
			n, err := in.Read(buffer)
			<-r.passable()
			if _, failed := out.Write(buffer[:n]); failed != nil || err != nil {
				return
			}
		}
	}
	pumps.Go(func() { pump(to, from) })
	pumps.Go(func() { pump(from, to) })
	pumps.Wait()
}

// passable returns a channel that is closed while the relay forwards bytes.
func (r *Relay) passable() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.open
}

// Cut holds back all bytes until Heal.
func (r *Relay) Cut() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.open = make(chan struct{})
}

// Heal ends a cut. It must follow a call of Cut.
func (r *Relay) Heal() {
	r.mu.Lock()
	defer r.mu.Unlock()
	close(r.open)
}

func (r *Relay) own(conn net.Conn) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		conn.Close()
		return false
	}
	r.conns[conn] = struct{}{}
	return true
}

func (r *Relay) disown(conn net.Conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	conn.Close()
	delete(r.conns, conn)
}

// Close closes the port and all connections. It may be called again.
func (r *Relay) Close() {
	r.mu.Lock()
	r.closed = true
	select {
	case <-r.open:
	default:
		close(r.open)
	}
	for conn := range r.conns {
		conn.Close()
	}
	r.mu.Unlock()
	r.listener.Close()
	r.running.Wait()
}
