package workload

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net/http/httptrace"
	"strconv"
	"time"

	"github.com/leasehold/leasehold/jepsen/history"
)

// watchRequest describes how a client watches.
type watchRequest struct {
	history.Request
	// Timeout is the time after which the server should end the stream, in whole seconds. 0 leaves it to the server.
	Timeout time.Duration
	// Narrow gives the connection a small receive buffer, so that the server soon notices a reader that stops.
	Narrow bool
	// Each is called with each change after it was recorded, and returns whether to go on. It may block, and nothing is read meanwhile.
	Each func(*history.Change) bool
}

// idleTimeout is how long clients wait for an event before they close a watch, which would never end over a dead connection.
// It is longer than the checkers allow a healthy node to be silent.
const idleTimeout = 15 * time.Second

// watchResult is the result of a watch.
type watchResult struct {
	Opened bool
	Code   int    // of the refusal, or of the ERROR event that ended it
	Reason string // why it ended, if it was open
}

// watch watches until the stream ends, and records the events.
func (w *worker) watch(ctx context.Context, e Endpoint, s watchRequest) watchResult {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	w.record(e, history.Event{Type: history.Invoke, F: history.Watch, Request: &s.Request})
	if s.Narrow {
		ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: narrow})
	}
	timeout := time.AfterFunc(requestTimeout, func() { cancel(nil) })
	body, x := send(ctx, e, s.message())
	if x.code/100 != 2 {
		x = readAll(body, x)
	}
	timeout.Stop()
	if !w.finish(e, history.Watch, s.Key, x).ok() {
		return watchResult{Code: x.code}
	}
	defer body.Close()
	reason, code := w.follow(ctx, cancel, e, s, body)
	w.record(e, history.Event{Type: history.End, F: history.Watch, Note: reason})
	return watchResult{Opened: true, Code: code, Reason: reason}
}

// narrowBuffer is the receive buffer of a narrow connection in bytes. A much smaller one would slow down normal reading.
const narrowBuffer = 64 << 10

// narrow gives a connection a small receive buffer that does not grow. It skips HTTP/2 connections, because other requests share them.
func narrow(info httptrace.GotConnInfo) {
	c := info.Conn
	if secure, ok := c.(*tls.Conn); ok {
		if secure.ConnectionState().NegotiatedProtocol == "h2" {
			return
		}
		c = secure.NetConn()
	}
	if buffered, ok := c.(interface{ SetReadBuffer(int) error }); ok {
		_ = buffered.SetReadBuffer(narrowBuffer) // a closed connection reports its error when it is read
	}
}

func (s watchRequest) message() message {
	m := listMessage(s.Request)
	m.query.Set("watch", "true")
	if s.Initial {
		m.query.Set("sendInitialEvents", "true")
	}
	if s.Bookmark {
		m.query.Set("allowWatchBookmarks", "true")
	}
	if s.Timeout > 0 {
		m.query.Set("timeoutSeconds", strconv.Itoa(max(1, int(s.Timeout/time.Second))))
	}
	return m
}

// follow reads and records events until the stream ends. It returns the reason, and the code if an ERROR event ended it.
func (w *worker) follow(ctx context.Context, cancel context.CancelCauseFunc, e Endpoint, s watchRequest, body io.ReadCloser) (reason string, code int) {
	// The end of ctx must also end a read from a body that ignores the request's context.
	defer context.AfterFunc(ctx, func() { body.Close() })()
	idle := time.AfterFunc(idleTimeout, func() { cancel(errSilent) })
	defer idle.Stop()
	lines := bufio.NewScanner(body)
	lines.Buffer(nil, maxAnswer)
	for lines.Scan() {
		if len(bytes.TrimSpace(lines.Bytes())) == 0 {
			continue
		}
		change, err := w.shared.objects.change(lines.Bytes())
		if err != nil {
			return endOf(ctx, err), 0
		}
		idle.Stop() // a slow Each is not the server's silence
		w.shared.reach(reached(&change, false))
		w.record(e, history.Event{Type: history.Seen, Change: &change})
		if change.Type == "ERROR" {
			return history.EndedByError, change.Code
		}
		if s.Each != nil && !s.Each(&change) {
			return history.EndedByClient, 0
		}
		idle.Reset(idleTimeout)
	}
	return endOf(ctx, lines.Err()), 0
}

// errSilent is the cause with which a client closes a watch that delivers nothing.
var errSilent = errors.New("timed out waiting for a watch event")

func endOf(ctx context.Context, err error) string {
	switch {
	case errors.Is(context.Cause(ctx), errSilent):
		return history.EndedBySilence
	case ctx.Err() != nil:
		return history.EndedByClient
	case err == nil:
		return history.EndedByServer
	}
	return history.EndedByCut
}

// reached returns the revision up to which a stream is complete after this change, or 0 if that is unknown. Initial events have revisions
// in any order, so only the bookmark after them shows it.
func reached(c *history.Change, initial bool) uint64 {
	switch {
	case c.Type == "BOOKMARK":
		return c.Revision
	case c.Version != nil && !initial:
		return c.Version.Revision
	}
	return 0
}
