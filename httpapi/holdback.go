package httpapi

import (
	"io"
	"net"
	"net/http"
	"time"
)

// pause delays a 429 until the request is as old as one that waited in vain. A client that retries at once would otherwise keep the node
// busy with refusals. The body is discarded first: unread, it would cost an HTTP/1.1 connection, and block the window of an HTTP/2 one.
func (q *request) pause() {
	l, end := q.limits, q.arrived.Add(q.limits.wait)
	defer l.paused.Add(-1)
	if l.paused.Add(1) > l.maxPaused || !time.Now().Before(end) {
		return
	}
	if q.writes && !q.bodyRead && q.http.ContentLength != 0 && q.http.Header.Get("Expect") == "" {
		_ = http.NewResponseController(q.out).SetReadDeadline(end)
		_, _ = io.CopyN(io.Discard, q.http.Body, maxBody)
	}
	q.body = nil
	select {
	case <-time.After(time.Until(end)):
	case <-q.context().Done():
	}
}

// slowSender is a request that waits for its body.
type slowSender struct{ *request }

// Abort makes reading the body fail. The client then gets 429.
func (s slowSender) Abort() { _ = http.NewResponseController(s.out).SetReadDeadline(time.Now()) }

// slowReader is a request that waits for its client to take the answer, or an open watch.
type slowReader struct{ *request }

// connKey is the key of a request's net.Conn in its context.
type connKey struct{}

// Abort cuts the answer off. An HTTP/2 stream is reset. If its connection takes no data, the reset is not sent and the handler keeps its
// memory, so the connection is closed after a while.
func (s slowReader) Abort() {
	_ = http.NewResponseController(s.out).SetWriteDeadline(time.Now())
	conn, known := s.context().Value(connKey{}).(net.Conn)
	switch {
	case !known:
		_ = http.NewResponseController(s.out).SetReadDeadline(time.Now()) // ends the context of an idle watch
	case s.http.ProtoMajor == 1:
		go conn.Close() // TLS may wait to send its last record
	default:
		time.AfterFunc(s.limits.wait, func() {
			if !s.over.Load() {
				_ = conn.Close()
			}
		})
	}
}
