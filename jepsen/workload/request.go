package workload

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/jepsen/history"
)

const (
	// requestTimeout is the usual timeout of an operation. It is longer than a server's own deadline for a write, 2.5 s, so that the server can
	// report the outcome.
	requestTimeout = 4 * time.Second
	// maxAnswer bounds the size of an answer in bytes: some thousand objects.
	maxAnswer = 64 << 20
)

// message is the HTTP request of an operation.
type message struct {
	method string
	path   string
	query  url.Values // empty values are not sent
	media  string     // of the body
	body   []byte
}

// do attempts an operation once and records it. It goes on when ctx ends, because nothing is gained by giving up a write half way.
func (w *worker) do(ctx context.Context, e Endpoint, f string, request history.Request, m message) result {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), w.timeout)
	defer cancel()
	w.record(e, history.Event{Type: history.Invoke, F: f, Request: &request})
	return w.finish(e, f, request.Key, readAll(send(ctx, e, m)))
}

// finish decodes and records the answer to an operation.
func (w *worker) finish(e Endpoint, f, key string, x exchange) result {
	r := result{F: f, Key: key, Outcome: outcome(f, x), Answer: &history.Answer{Code: x.code, RetryAfter: x.retryAfter}}
	if x.err != nil {
		r.Answer.Error = x.err.Error()
	}
	r.read(x.body, w.shared.objects)
	w.shared.reach(max(r.Answer.Revision, r.version().Revision))
	w.record(e, history.Event{Type: r.Outcome, F: f, Answer: r.Answer})
	if r.Outcome == history.Info {
		w.life++
		w.shared.unknownWrites.Store(true)
	}
	return r
}

func (w *worker) record(e Endpoint, event history.Event) {
	event.Process, event.Node = w.process(), e.Node
	w.shared.Recorder.Record(event)
}

// send makes one attempt. It returns the body of the answer, or nil if no answer came.
func send(ctx context.Context, e Endpoint, m message) (io.ReadCloser, exchange) {
	var asked, connected atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { asked.Store(true) },
		GotConn: func(httptrace.GotConnInfo) { connected.Store(true) },
	})
	request, err := http.NewRequestWithContext(ctx, m.method, e.URL+m.path, bytes.NewReader(m.body))
	if err != nil {
		return nil, exchange{err: fmt.Errorf("failed to create a request to %s: %w", e.Node, err), unsent: true}
	}
	maps.DeleteFunc(m.query, func(_ string, values []string) bool { return values[0] == "" })
	request.URL.RawQuery = m.query.Encode()
	request.Header.Set("Accept", "application/json")
	request.Header.Set("User-Agent", "jepsen")
	if m.media != "" {
		request.Header.Set("Content-Type", m.media)
	}
	response, err := e.roundTrip(request)
	if err != nil {
		// Transports without connections, as in a simulation, leave both false. Then the error decides the outcome.
		return nil, exchange{err: err, unsent: asked.Load() && !connected.Load()}
	}
	return response.Body, exchange{code: response.StatusCode, retryAfter: response.Header.Get("Retry-After") != ""}
}

// readAll adds the whole body to an exchange, and closes it.
func readAll(body io.ReadCloser, x exchange) exchange {
	if body == nil {
		return x
	}
	defer body.Close()
	x.body, x.err = io.ReadAll(io.LimitReader(body, maxAnswer+1))
	if x.err == nil && len(x.body) > maxAnswer {
		x.err = errors.New("the response is too large")
	}
	return x
}
