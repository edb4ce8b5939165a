// Package bulk sends a response over TLS with few system calls. crypto/tls writes each record of 16 KiB by itself, and HTTP/2 sends even a
// small response as two records. The package starts no goroutine but that of a timer.
package bulk

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
)

// writeBytes is the size of a gathered write.
const writeBytes = 256 << 10

var buffers = sync.Pool{New: func() any { return new([writeBytes]byte) }}

// Listener accepts connections that can gather writes. A TLS server must use them directly.
type Listener struct{ net.Listener }

// Accept implements net.Listener.
func (l Listener) Accept() (net.Conn, error) {
	accepted, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &conn{Conn: accepted}, nil
}

type connKey struct{}

// WithConn is for http.Server.ConnContext. It lets Expect find a connection of a Listener.
func WithConn(ctx context.Context, accepted net.Conn) context.Context {
	if secure, ok := accepted.(*tls.Conn); ok {
		return context.WithValue(ctx, connKey{}, secure.NetConn())
	}
	return ctx
}

// Expect promises that the handler writes a body of size bytes now. The connection may hold bytes back until that many have come.
func Expect(r *http.Request, size int) {
	large := size >= writeBytes/4 && r.ProtoMajor == 1 && r.Method == http.MethodGet
	small := size <= smallBody && r.ProtoMajor == 2 && r.Method != http.MethodHead
	if !large && !small {
		return
	}
	switch c, ok := r.Context().Value(connKey{}).(*conn); {
	case ok && large:
		c.expected.Store(int64(size))
	case ok:
		c.pair.body.Store(int64(size))
	}
}

// conn relies on crypto/tls to call Write from one goroutine at a time.
type conn struct {
	net.Conn
	expected atomic.Int64 // bytes that are sure to follow
	held     []byte       // in a pooled buffer; nil while nothing is expected
	pair     pair
}

func (c *conn) Write(record []byte) (int, error) {
	if c.expected.Load() <= 0 {
		return c.pair.write(c.Conn, record)
	}
	if c.held == nil {
		c.held = buffers.Get().(*[writeBytes]byte)[:0]
	}
	c.held = append(c.held, record...)
	if c.expected.Add(-int64(len(record))) > 0 && len(c.held)+2*len(record) <= writeBytes {
		return len(record), nil
	}
	_, err := c.Conn.Write(c.held)
	buffers.Put((*[writeBytes]byte)(c.held[:writeBytes]))
	c.held = nil
	if err != nil {
		return 0, err
	}
	return len(record), nil
}
