package httpapi

import (
	"io"
	"net"
	"net/http"
	"time"
)

// delayRejection delays a 429 until queueWait after the request's arrival, so that a client that retries immediately cannot keep the node
// busy. It drains the body first: an unread body would force an HTTP/1.1 connection to close, and would fill an HTTP/2 flow-control window.
func (q *request) delayRejection() {
	l, deadline := q.limits, q.arrived.Add(q.limits.queueWait)
	defer l.delayedRejections.Add(-1)
	if l.delayedRejections.Add(1) > l.maxDelayedRejections || !time.Now().Before(deadline) {
		return
	}
	if q.isWrite && !q.bodyRead && q.http.ContentLength != 0 && q.http.Header.Get("Expect") == "" {
		_ = http.NewResponseController(q.out).SetReadDeadline(deadline)
		_, _ = io.CopyN(io.Discard, q.http.Body, maxBody)
	}
	q.body = nil
	select {
	case <-time.After(time.Until(deadline)):
	case <-q.context().Done():
	}
}

// slowSender wraps a request whose client is still sending the body, so that a share.Pool can abort it and give its reservation to another user.
type slowSender struct{ *request }

// Abort makes reading the body fail. The client then gets 429.
func (s slowSender) Abort() { _ = http.NewResponseController(s.out).SetReadDeadline(time.Now()) }

// slowReader is like slowSender, but for an open watch or a request whose client is still reading the response.
type slowReader struct{ *request }

// connKey is the key of a request's net.Conn in its context.
type connKey struct{}

// Abort aborts the response by closing an HTTP/1.1 connection or resetting an HTTP/2 stream. On a stalled HTTP/2 connection the reset
// cannot be sent and the handler would keep its memory, so the connection is closed if the handler is still running after queueWait.
func (s slowReader) Abort() {
	_ = http.NewResponseController(s.out).SetWriteDeadline(time.Now())
	conn, ok := s.context().Value(connKey{}).(net.Conn)
	switch {
	case !ok:
		_ = http.NewResponseController(s.out).SetReadDeadline(time.Now()) // cancels the context of an idle watch
	case s.http.ProtoMajor == 1:
		go conn.Close() // in a goroutine, because Close may block while sending the TLS close_notify alert
	default:
		time.AfterFunc(s.limits.queueWait, func() {
			if !s.handlerDone.Load() {
				_ = conn.Close()
			}
		})
	}
}
