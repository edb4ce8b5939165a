package memory

import (
	"cmp"
	"context"
	"crypto/x509"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
)

// Estimates of what a client makes a node hold, in bytes. They only rank users and connections.
const (
	connectionBytes = 48 << 10  // buffers of TLS and HTTP, and goroutines
	requestBytes    = 24 << 10  // a goroutine and its stream
	unreadBytes     = 256 << 10 // the most of a body that HTTP/2 buffers
	unsentBytes     = 80 << 10  // in the kernel, of a connection that waits for its client: maxUnsent and one segment
	parsedURIFactor = 16        // selectors are much larger when parsed
)

// Clients knows the connections of an HTTP server, and estimates how much memory each user's take. Its zero value is ready to use.
type Clients struct {
	admission
	open    sync.Map     // *connection by its remote address, which is a pointer
	writing atomic.Int64 // connections with a write in progress
}

type connectionKey struct{}

// Observe makes c count the requests of a server, which must serve a Listener of c. It also takes over closing idle connections.
func (c *Clients) Observe(server *http.Server) {
	c.closeIdle(server)
	handler, connContext := server.Handler, server.ConnContext
	server.ConnContext = func(ctx context.Context, accepted net.Conn) context.Context {
		if connContext != nil {
			ctx = connContext(ctx, accepted)
		}
		if conn, ok := c.open.Load(accepted.RemoteAddr()); ok {
			conn.(*connection).context.Store(new(ctx))
			ctx = context.WithValue(ctx, connectionKey{}, conn)
		}
		return ctx
	}
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if conn, ok := r.Context().Value(connectionKey{}).(*connection); ok {
			c.touch(conn)
			bytes := estimate(r)
			conn.requests.Add(bytes)
			defer conn.requests.Add(-bytes)
			defer conn.received.Store(0)
		}
		handler.ServeHTTP(w, r)
	})
}

// Attribute counts the connection of a request towards a user. It reports whether the connection had none.
func Attribute(r *http.Request, user string) (first bool) {
	if conn, ok := r.Context().Value(connectionKey{}).(*connection); ok {
		if known := conn.user.Load(); known == nil || *known != user {
			conn.user.Store(new(user))
			if r.TLS != nil && len(r.TLS.PeerCertificates) > 0 && r.TLS.PeerCertificates[0].Subject.CommonName == user {
				conn.certificate.Store(r.TLS.PeerCertificates[0])
			}
			return known == nil
		}
	}
	return false
}

// UserOf returns the user to whom the connection of a request was last attributed, or "".
func UserOf(r *http.Request) string {
	if conn, ok := r.Context().Value(connectionKey{}).(*connection); ok && conn.user.Load() != nil {
		return *conn.user.Load()
	}
	return ""
}

// Certificates returns the client certificates of the open connections that were attributed to the users whom they name.
func (c *Clients) Certificates() (all []*x509.Certificate) {
	for _, value := range c.open.Range {
		if leaf := value.(*connection).certificate.Load(); leaf != nil {
			all = append(all, leaf)
		}
	}
	return all
}

// Shed closes connections of the user who holds most, the largest first, until about so many bytes are free. It closes none if that user
// holds less than least bytes. Connections without a user count as those of the user "".
func (c *Clients) Shed(bytes, least int64) (user string, closed int) {
	type weighed struct {
		*connection
		bytes int64
	}
	connections, sums := make(map[string][]weighed), make(map[string]int64)
	for _, value := range c.open.Range {
		conn, name := value.(*connection), ""
		if known := conn.user.Load(); known != nil {
			name = *known
		}
		w := weighed{conn, connectionBytes + conn.requests.Load() + conn.received.Load()}
		if conn.writing.Load() {
			w.bytes += unsentBytes
		}
		connections[name] = append(connections[name], w)
		if sums[name] += w.bytes; sums[name] > sums[user] {
			user = name
		}
	}
	if sums[user] < least {
		return "", 0
	}
	slices.SortFunc(connections[user], func(a, b weighed) int { return cmp.Compare(b.bytes, a.bytes) })
	for _, w := range connections[user] {
		if bytes <= 0 {
			break
		}
		w.abort()
		bytes -= w.bytes
		closed++
	}
	return user, closed
}

// CloseIf closes the connections whose result of http.Server.ConnContext matches. Idle ones come first, so that a client does not resume a
// watch on one of them.
func (c *Clients) CloseIf(matches func(context.Context) bool) (closed int) {
	var idle, busy []*connection
	for _, value := range c.open.Range {
		conn := value.(*connection)
		switch ctx := conn.context.Load(); {
		case ctx == nil || !matches(*ctx):
		case conn.requests.Load() == 0:
			idle = append(idle, conn)
		default:
			busy = append(busy, conn)
		}
	}
	for _, conn := range slices.Concat(idle, busy) {
		if conn.writing.Load() {
			conn.broken.Store(true)
		}
		_ = conn.Close()
	}
	return len(idle) + len(busy)
}

func estimate(r *http.Request) int64 {
	bytes := requestBytes + parsedURIFactor*len(r.RequestURI)
	for name, values := range r.Header {
		for _, value := range values {
			bytes += len(name) + len(value) + 32 // as HTTP/2 counts a field
		}
	}
	if r.ContentLength < 0 {
		return int64(bytes) + unreadBytes
	}
	return int64(bytes) + min(r.ContentLength, unreadBytes)
}
