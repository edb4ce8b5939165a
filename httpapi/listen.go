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

// Per-connection limits. As in kube-apiserver, every request except a watch must finish within requestTimeout. Otherwise clients that stall
// while sending a body or reading a response could occupy all in-flight slots and keep large lists in memory.
const (
	headerTimeout = 10 * time.Second // from the connection's first byte to the end of a request's header
	idleTimeout   = 90 * time.Second // between two requests; about as long as Go clients keep idle connections
	maxHeader     = 1 << 20          // bytes
	maxFrame      = 64 << 10         // bytes; kept small because each HTTP/2 connection keeps a buffer as large as its largest frame
	maxStreams    = 1000             // concurrent requests on one connection; high because one client may hold hundreds of watches

	// streamWindow is the HTTP/2 flow-control window of a stream, in bytes. It is a quarter of the connection's, so one unread body cannot block other streams.
	streamWindow = 256 << 10

	// requestTimeout runs from a request's arrival until its body has been read and its response written.
	requestTimeout = time.Minute

	// After pingIdleTime without data the server sends an HTTP/2 ping. It closes the connection if there is no reply within pingTimeout.
	pingIdleTime = 30 * time.Second
	pingTimeout  = 15 * time.Second
	// A client that reads nothing for stallTimeout is disconnected.
	stallTimeout = 30 * time.Second
)

// NewHTTPServer returns a server for handler that requires TLS 1.2 or later and prefers HTTP/2. config provides the certificates, and may
// set a higher MinVersion and ClientCAs. config is not modified. The caller must call ServeTLS(listener, "", "") and shut the server down.
func NewHTTPServer(handler http.Handler, config *tls.Config, logger hclog.Logger) *http.Server {
	config = config.Clone()
	if config.MinVersion < tls.VersionTLS12 {
		config.MinVersion = tls.VersionTLS12
	}
	// net/http sets NextProtos only on a copy of config. Set it here, so that HTTP/2 also works if the caller creates the TLS listener itself.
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
		WriteTimeout:      requestTimeout, // over HTTP/2 this timeout resets the stream, so it also limits the time to read the body
		MaxHeaderBytes:    maxHeader,
		HTTP2: &http.HTTP2Config{
			MaxConcurrentStreams:      maxStreams,
			MaxReceiveBufferPerStream: streamWindow,
			MaxReadFrameSize:          maxFrame,
			SendPingTimeout:           pingIdleTime,
			PingTimeout:               pingTimeout,
			WriteByteTimeout:          stallTimeout,
		},
		// Log at Debug, because any client can trigger net/http's error messages at any rate.
		ErrorLog: logger.StandardLogger(&hclog.StandardLoggerOptions{ForceLevel: hclog.Debug}),
	}
}

func connContext(ctx context.Context, conn net.Conn) context.Context {
	ctx = context.WithValue(ctx, connKey{}, conn)
	return auth.Connection(bulk.WithConn(withUIFileCount(ctx), conn), conn)
}
