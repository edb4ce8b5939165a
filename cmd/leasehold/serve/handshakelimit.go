package serve

import (
	"cmp"
	"encoding/binary"
	"errors"
	"net"
	"sync/atomic"
	"time"
)

const (
	// greetWithin is how long a TLS handshake may wait for its turn. Most clients give up after ten seconds, and a handshake with
	// a client that has gone is wasted work.
	greetWithin = 8 * time.Second
	// certificateAtLeast is less than what a server sends with its certificate, and more than a request for another client hello.
	certificateAtLeast = 256 // bytes
)

var errCrowded = errors.New("too many clients are connecting at the same time")

// greeter is a listener that limits how many TLS handshakes are computed at once. A handshake costs as much CPU time as some
// renewals do, and needs no credentials. If thousands of clients reconnect at once, or an attacker imitates that, all handshakes
// together would keep Raft off the CPUs for longer than the election timeout.
type greeter struct {
	net.Listener
	turns *turns
}

func (g *greeter) Accept() (net.Conn, error) {
	conn, err := g.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &guest{Conn: conn, turns: g.turns}, nil
}

// guest is a connection that holds a turn from the Read that completes a TLS record to the next Read or Write: while the server
// computes its part of the handshake, and never while it waits for the client.
type guest struct {
	net.Conn
	turns   *turns
	turn    atomic.Pointer[turn] // nil while this connection holds none
	greeted bool                 // the server has sent its certificate; until then one goroutine at a time reads and writes
	records records              // read until then
}

func (g *guest) Read(p []byte) (int, error) {
	if g.greeted {
		return g.Conn.Read(p)
	}
	g.leave()
	n, err := g.Conn.Read(p)
	if n == 0 || err != nil {
		return n, err
	}
	if !g.records.complete(p[:n]) {
		return n, nil
	}
	return n, g.enter()
}

func (g *guest) Write(p []byte) (int, error) {
	if g.greeted {
		return g.Conn.Write(p)
	}
	g.greeted = len(p) >= certificateAtLeast
	g.leave()
	return g.Conn.Write(p)
}

func (g *guest) Close() error {
	g.leave()
	return g.Conn.Close()
}

func (g *guest) enter() error {
	var closed <-chan struct{}
	if conn, ok := g.Conn.(interface{ Closed() <-chan struct{} }); ok {
		closed = conn.Closed()
	}
	from := source{hello: g.records.first}
	if peer, ok := g.RemoteAddr().(*net.TCPAddr); ok {
		from.address = peer.AddrPort().Addr().Unmap()
	}
	own, err := g.turns.take(from, closed)
	g.turn.Store(own)
	return err
}

func (g *guest) leave() {
	if own := g.turn.Swap(nil); own != nil {
		g.turns.release(own)
	}
}

// records finds the ends of the TLS records in a stream (RFC 8446, section 5.1). crypto/tls computes nothing before a record is complete, and
// needs two reads for a hello with a post-quantum key.
type records struct {
	header [5]byte // type, version and length
	filled int     // bytes of header
	left   int     // bytes of the body, once header is filled
	first  int     // bytes of the first body that is not empty
}

// complete consumes the next bytes, and reports whether a record ends in them.
func (r *records) complete(data []byte) (ended bool) {
	for len(data) > 0 {
		if r.filled < len(r.header) {
			n := copy(r.header[r.filled:], data)
			if data, r.filled = data[n:], r.filled+n; r.filled < len(r.header) {
				break
			}
			r.left = int(binary.BigEndian.Uint16(r.header[3:]))
			r.first = cmp.Or(r.first, r.left)
		}
		n := min(r.left, len(data))
		if data, r.left = data[n:], r.left-n; r.left == 0 {
			r.filled, ended = 0, true
		}
	}
	return ended
}
