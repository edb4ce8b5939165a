package testbed

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/jepsen/internal/wait"
)

// proxyConn is one connection that passes through the harness. It has a stream in each direction, under the condition of that direction.
//
// A direction that drops delivers nothing, and accepts only what the buffers on the way hold. What was sent meanwhile arrives after
// healing, as over a real network with TCP. So does the end of a stream.
type proxyConn struct {
	links *links
	ctx   context.Context // when it ends, both sides get a reset
	reset context.CancelFunc
}

// run carries data until both directions have ended or the connection is reset. It connects to the node once both directions deliver,
// because a handshake needs both.
func (p *proxyConn) run(forward direction, near net.Conn, to string) {
	defer p.own(near)()
	if !p.passable(forward) || !p.passable(forward.back()) {
		return
	}
	dialer := net.Dialer{Timeout: dialTimeout}
	far, err := dialer.DialContext(p.ctx, "tcp4", to)
	if err != nil {
		p.reset()
		return
	}
	defer p.own(far)()
	there, back := make(chan piece, piecesUnderWay), make(chan piece, piecesUnderWay)
	var all sync.WaitGroup
	all.Go(func() { p.collect(forward, near, there) })
	all.Go(func() { p.deliver(forward, there, far) })
	all.Go(func() { p.collect(forward.back(), far, back) })
	all.Go(func() { p.deliver(forward.back(), back, near) })
	all.Wait()
}

// own returns a function that closes one side. If ctx ends before, the side is closed at once, with a reset.
func (p *proxyConn) own(conn net.Conn) (closeSide func()) {
	closeSide = sync.OnceFunc(func() {
		if p.ctx.Err() != nil {
			_ = conn.(*net.TCPConn).SetLinger(0) // fails when the other side has closed already
		}
		conn.Close()
	})
	context.AfterFunc(p.ctx, closeSide)
	return closeSide
}

// passable waits until a direction delivers. It returns false if the connection is reset.
func (p *proxyConn) passable(d direction) bool {
	for p.ctx.Err() == nil {
		c, changed := p.links.at(d)
		if !c.Drop {
			return true
		}
		select {
		case <-changed:
		case <-p.ctx.Done():
		}
	}
	return false
}

// piecesUnderWay bounds what a delay holds, in pieces of at most pieceSize bytes.
const (
	piecesUnderWay = 256
	pieceSize      = 32 << 10
)

// collect reads one direction's bytes into a queue.
func (p *proxyConn) collect(d direction, in net.Conn, queue chan<- piece) {
	defer close(queue)
	buffer := make([]byte, pieceSize)
	for p.passable(d) {
		n, err := in.Read(buffer)
		c, _ := p.links.at(d)
		select {
		case queue <- piece{bytes: slices.Clone(buffer[:n]), due: time.Now().Add(delayOf(c)), end: err}:
		case <-p.ctx.Done():
		}
		if err != nil {
			return
		}
	}
}

// deliver writes the pieces of a queue in their order, none before it is due.
func (p *proxyConn) deliver(d direction, queue <-chan piece, out net.Conn) {
	for next := range queue {
		if !wait.For(p.ctx, time.Until(next.due)) || !p.passable(d) {
			return
		}
		switch _, err := out.Write(next.bytes); {
		case err != nil: // the far side is gone; the near side learns that once the opposite direction delivers
			p.passable(d.back())
			p.reset()
		case errors.Is(next.end, io.EOF):
			_ = out.(*net.TCPConn).CloseWrite() // fails if that side is gone, which the opposite direction reports
		case next.end != nil:
			p.reset()
		}
	}
}
