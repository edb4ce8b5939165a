package sim

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/leasehold/leasehold/jepsen/nemesis"
)

// clientTransport is the transport from the clients to a node. It behaves like a connection of HTTP/2.
type clientTransport struct {
	testbed *testbed
	node    string
}

// RoundTrip sends a request over the link to the node, calls the handler of the node's process, and returns the answer over the link back.
func (t *clientTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx := r.Context()
	request, err := t.received(r)
	if err != nil {
		return nil, err
	}
	there, back := t.testbed.network.link(nemesis.Client, t.node), t.testbed.network.link(t.node, nemesis.Client)
	if err := there.pass(ctx); err != nil {
		t.late(there, request)
		return nil, fmt.Errorf("failed to send the request to %s: %w", t.node, err)
	}
	if there.resets() || back.resets() {
		return nil, fmt.Errorf("failed to send the request to %s: %w", t.node, errReset)
	}
	proc := t.testbed.enter(t.node)
	if proc == nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: address(t.node), Err: errRefused}
	}
	body := newStream(back)
	w := &responseWriter{header: make(http.Header), out: body}
	served, cancel := context.WithCancel(proc.ctx)
	go func() {
		defer proc.requests.Done()
		defer cancel()
		w.serve(proc, request.WithContext(served))
	}()
	unhook := context.AfterFunc(ctx, func() { body.fail(ctx.Err()) })
	c := responseBody{body, sync.OnceFunc(func() {
		unhook()
		body.shutDown()
		t.hangUp(there, proc, cancel)
	})}
	var head [1]byte
	if _, err := body.Read(head[:]); err != nil {
		_ = c.Close()
		return nil, fmt.Errorf("failed to read the response from %s: %w", t.node, err)
	}
	return &http.Response{StatusCode: w.code, Proto: "HTTP/2.0", ProtoMajor: 2, Header: w.sent, Body: c, ContentLength: -1, Request: r}, nil
}

// received returns the request as the node gets it.
func (t *clientTransport) received(r *http.Request) (*http.Request, error) {
	var body []byte
	if r.Body != nil {
		var err error
		body, err = io.ReadAll(r.Body)
		_ = r.Body.Close()
		if err != nil {
			return nil, err
		}
	}
	url := *r.URL
	url.Scheme, url.Host = "", ""
	return &http.Request{
		Method: r.Method, URL: &url, RequestURI: url.RequestURI(), Host: t.node,
		Proto: "HTTP/2.0", ProtoMajor: 2, Header: r.Header.Clone(),
		Body: io.NopCloser(bytes.NewReader(body)), ContentLength: int64(len(body)), RemoteAddr: "192.0.2.1:1",
	}, nil
}

// late treats a request that was on its way when its client gave up: sometimes it still arrives, once the link is free.
func (t *clientTransport) late(there *link, request *http.Request) {
	there.mu.Lock()
	arrives := there.rand.IntN(4) == 0
	there.mu.Unlock()
	if !arrives {
		return
	}
	t.testbed.spawn(func(ctx context.Context) {
		if there.pass(ctx) != nil {
			return
		}
		proc := t.testbed.enter(t.node)
		if proc == nil {
			return
		}
		defer proc.requests.Done()
		served, cancel := context.WithTimeout(proc.ctx, 10*time.Second)
		defer cancel()
		out := newStream(there)
		out.shutDown()
		(&responseWriter{header: make(http.Header), out: out}).serve(proc, request.WithContext(served))
	})
}

// hangUp tells the node that the client has gone.
func (t *clientTransport) hangUp(there *link, proc *process, cancel context.CancelFunc) {
	if !there.stuck() {
		cancel()
		return
	}
	t.testbed.spawn(func(ctx context.Context) {
		defer context.AfterFunc(proc.ctx, cancel)()
		_ = there.pass(ctx)
		cancel()
	})
}

// responseBody is the body of an answer at the client.
type responseBody struct {
	io.Reader
	close func()
}

func (b responseBody) Close() error {
	b.close()
	return nil
}

// responseWriter implements http.ResponseWriter.
type responseWriter struct {
	out    *stream
	header http.Header // the handler's
	sent   http.Header // copy of header, made when the head was written
	code   int
	buffer []byte
}

// maxBuffered is how many bytes of an answer are kept before they are flushed.
const maxBuffered = 4 << 10

// serve answers a request. If the process dies meanwhile, the client gets a reset.
func (w *responseWriter) serve(proc *process, r *http.Request) {
	stop := context.AfterFunc(proc.ctx, func() { w.out.end(errReset) })
	defer stop()
	defer func() {
		switch cause := recover(); cause {
		case nil:
			w.WriteHeader(http.StatusOK)
			_ = w.FlushError()
			w.out.end(io.EOF)
		case http.ErrAbortHandler:
			w.out.end(errReset)
		default:
			panic(cause)
		}
	}()
	proc.handler.ServeHTTP(w, r)
}

func (w *responseWriter) Header() http.Header { return w.header }

func (w *responseWriter) WriteHeader(code int) {
	if w.sent == nil {
		w.code, w.sent = code, w.header.Clone()
		w.buffer = append(w.buffer, 0) // one byte for the head
	}
}

func (w *responseWriter) Write(p []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	w.buffer = append(w.buffer, p...)
	if len(w.buffer) < maxBuffered {
		return len(p), nil
	}
	return len(p), w.FlushError()
}

// FlushError sends what was written.
func (w *responseWriter) FlushError() error {
	w.WriteHeader(http.StatusOK)
	if len(w.buffer) == 0 {
		return nil
	}
	buffer := w.buffer
	w.buffer = nil
	_, err := w.out.Write(buffer)
	return err
}

// SetWriteDeadline is called by http.ResponseController.
func (w *responseWriter) SetWriteDeadline(t time.Time) error {
	w.out.setWriteDeadline(t)
	return nil
}
