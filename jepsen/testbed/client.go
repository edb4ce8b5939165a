package testbed

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
	"time"
)

// handshakeTimeout only limits how long a connection is tried after its request was given up.
const handshakeTimeout = 10 * time.Second

// newClient returns a client for HTTP/1.1: each request has its own connection, so that a broken one affects no other request.
func newClient(roots *x509.CertPool, dial func(context.Context) (net.Conn, error)) *http.Client {
	return &http.Client{Transport: oneAttempt{&http.Transport{
		DialContext:         func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx) },
		TLSClientConfig:     &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12},
		TLSHandshakeTimeout: handshakeTimeout,
		MaxIdleConnsPerHost: 512,
	}}}
}

// URL returns the URL at which clients reach a node.
func (t *Testbed) URL(node string) string { return "https://" + t.net.addresses(node).public }

// Client returns the client for a node, which uses the link from the clients to the node. It sends each request once and has no timeout.
func (t *Testbed) Client(node string) *http.Client { return t.nodes[node].client }

// Token returns the bearer token of an administrator.
func (t *Testbed) Token() string { return t.token }

// errSecondAttempt ends a request that net/http would send again, as it does with some requests when a connection breaks.
var errSecondAttempt = errors.New("connection lost; the request is not retried")

// oneAttempt makes each request use only one connection.
type oneAttempt struct{ *http.Transport }

func (o oneAttempt) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(r.Context())
	var attempts atomic.Int32
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(got httptrace.GotConnInfo) {
		if attempts.Add(1) == 1 {
			return
		}
		cancel(errSecondAttempt)
		got.Conn.Close() // nothing was written to it yet, nor will be
	}})
	response, err := o.Transport.RoundTrip(r.WithContext(ctx))
	if err != nil {
		if cause := context.Cause(ctx); errors.Is(cause, errSecondAttempt) {
			err = cause
		}
		cancel(nil)
		return nil, err
	}
	response.Body = endingBody{response.Body, func() { cancel(nil) }}
	return response, nil
}

// endingBody is a response body that ends its request when it is closed.
type endingBody struct {
	io.ReadCloser
	end func()
}

func (b endingBody) Close() error {
	defer b.end()
	return b.ReadCloser.Close()
}
