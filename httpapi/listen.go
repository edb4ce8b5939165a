package httpapi

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leasehold/leasehold/httpapi/auth"
	"github.com/leasehold/leasehold/httpapi/bulk"
)

// Limits of one connection. A watch has no end and lifts the limit on the time for an answer. Every other request must end within
// requestTimeout, as at kube-apiserver. Otherwise clients that stop in the middle of a body or of an answer would keep all slots for
// requests in flight, and large lists in memory.
const (
	headerTimeout = 10 * time.Second // from the connection's first byte to the end of a request's header
	idleTimeout   = 90 * time.Second // between requests; a client's pool keeps connections about as long
	maxHeader     = 1 << 20          // bytes
	maxFrame      = 64 << 10         // bytes; an HTTP/2 connection keeps a buffer for its largest frame
	maxStreams    = 1000             // concurrent requests on one connection: one process may hold hundreds of watches

	// streamWindow is a quarter of an HTTP/2 connection's window, in bytes, so that a body which waits unread leaves room for others.
	streamWindow = 256 << 10

	// From a request's arrival until its body has been read and its answer written.
	requestTimeout = time.Minute

	// After pingAfter without data the server sends an HTTP/2 ping. If no answer comes within pingTimeout, it closes the connection.
	pingAfter   = 30 * time.Second
	pingTimeout = 15 * time.Second
	// A client that takes no byte for this long counts as gone.
	stallTimeout = 30 * time.Second
)

// NewHTTPServer returns a server for handler with TLS 1.2 or later, HTTP/2 preferred. config holds the certificates. It may set a higher
// MinVersion, and ClientCAs for clients with certificates. It is not changed. The caller calls ServeTLS(listener, "", "") and shuts the
// server down.
func NewHTTPServer(handler http.Handler, config *tls.Config, logger hclog.Logger) *http.Server {
	config = config.Clone()
	if config.MinVersion < tls.VersionTLS12 {
		config.MinVersion = tls.VersionTLS12
	}
	// Set here, so that HTTP/2 also works if the caller makes the TLS listener itself.
	if len(config.NextProtos) == 0 {
		config.NextProtos = []string{"h2", "http/1.1"}
	}
	if logger == nil {
		logger = hclog.NewNullLogger()
	}
	return &http.Server{
		Handler:           handler,
		ConnContext:       connContext,
		TLSConfig:         config,
		ReadHeaderTimeout: headerTimeout,
		IdleTimeout:       idleTimeout,
		WriteTimeout:      requestTimeout, // over HTTP/2 it resets the stream, and with it the body
		MaxHeaderBytes:    maxHeader,
		HTTP2: &http.HTTP2Config{
			MaxConcurrentStreams:      maxStreams,
			MaxReceiveBufferPerStream: streamWindow,
			MaxReadFrameSize:          maxFrame,
			SendPingTimeout:           pingAfter,
			PingTimeout:               pingTimeout,
			WriteByteTimeout:          stallTimeout,
		},
		// Any client can cause these lines, at any rate.
		ErrorLog: logger.StandardLogger(&hclog.StandardLoggerOptions{ForceLevel: hclog.Debug}),
	}
}

func connContext(ctx context.Context, conn net.Conn) context.Context {
	ctx = context.WithValue(ctx, connKey{}, conn)
	return auth.Connection(bulk.WithConn(withPageFiles(ctx), conn), conn)
}
