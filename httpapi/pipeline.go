package httpapi

import (
	"errors"
	"net/http"
	"runtime"
	"runtime/debug"
	"time"

	"github.com/leasehold/leasehold/httpapi/audit"
)

// ServeHTTP runs the request pipeline: routing, authentication, the origin check, impersonation, authorization, limits, the verb's handler and the response.
// Deferred calls recover from panics, and record the trace span, the metrics and the audit event.
func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	growStack()
	out := &recordingWriter{ResponseWriter: w}
	q := &request{http: r, out: out, arrived: time.Now(), encodings: s.encodings, admission: admission{limits: s.limits}}
	defer q.handlerDone.Store(true)
	defer func() { s.audit(q, audit.ResponseComplete, out.code) }()
	defer s.observe(q, out)
	defer q.endSpan(out)
	defer s.recover(q, out)

	q.requestInfo = s.routes.find(r)
	defer q.releaseAll()

	resp, err := s.handle(q)
	if errors.Is(err, errTooManyRequests) || errors.Is(err, errTooManyWatches) || errors.Is(err, errTooManyConnections) {
		q.releaseAll()
		q.delayRejection()
	}
	if err != nil {
		s.respondError(out, q, err)
		if q.canceledInQueue {
			out.code = 499 // record 499 (nginx's "client closed request") in metrics and logs, where the 429 or 504 would look like a server failure
		}
		return
	}
	if resp.object != nil {
		q.auditInfo.responseName = resp.object.Key.Name
	}
	s.respond(out, q, resp)
}

// handle authenticates and authorizes the request, applies the concurrency and memory limits, and then runs its handler.
func (s *server) handle(q *request) (*response, error) {
	// Negotiate first, because errors also use the requested format. A negotiation error is reported only after authorization.
	var negotiateErr error
	q.format, negotiateErr = negotiate(q)
	var err error
	q.identity, err = s.authenticate(q)
	if err := q.parseQuery(); err != nil {
		return nil, err // an invalid query is reported even if authentication failed too
	}
	if err != nil {
		return nil, err
	}
	if err := q.checkOrigin(); err != nil {
		return nil, err
	}
	if err := s.admitConnection(q); err != nil {
		return nil, err
	}
	if q.user, err = s.impersonate(q); err != nil {
		return nil, err
	}
	if q.authzResult, err = s.authorize(q); err != nil {
		return nil, err
	}
	q.span = s.startSpan(q)
	q.reachedHandler = q.supported
	if negotiateErr != nil {
		return nil, negotiateErr
	}
	if err := q.acquireRequestSlot(); err != nil {
		return nil, err
	}
	if q.verb == "watch" {
		// Start a watch only on a ready node. A node that is not ready may be behind without knowing it, so the watch could miss new changes indefinitely.
		if err := s.awaitReady(q); err != nil {
			return nil, err
		}
	}
	if q.isWrite {
		return s.handleWrite(q)
	}
	return q.handler(q)
}

// handleWrite reads the body of a write, waits for the capacity to process it, and runs its handler.
func (s *server) handleWrite(q *request) (*response, error) {
	if err := q.readBody(); err != nil {
		return nil, err
	}
	if err := s.lateness(q, true); err != nil {
		return nil, err
	}
	if err := q.reserveForWrite(bodyWeight(q.body, q.http.Header.Get("Content-Type"))); err != nil {
		return nil, err
	}
	if err := s.checkQuorum(); err != nil {
		return nil, err
	}
	resp, err := q.handler(q)
	if err != nil {
		return nil, s.explainLateness(q, err)
	}
	return resp, nil
}

// recover responds with 500 if a handler panicked, so that one bad request does not affect the process or other requests.
func (s *server) recover(q *request, out *recordingWriter) {
	cause := recover()
	if cause == nil {
		return
	}
	q.auditInfo.panicked = true
	if cause == http.ErrAbortHandler {
		panic(cause)
	}
	s.logger.Error("request panicked", "method", q.http.Method, "path", q.http.URL.Path, "cause", cause, "stack", string(debug.Stack()))
	if out.code != 0 {
		// Part of the response has been sent. Aborting it is the only remaining way to signal that it is incomplete.
		panic(http.ErrAbortHandler)
	}
	s.respondError(out, q, errPanicked)
}

// requestStackSize is an upper bound, in bytes, on the stack that the functions called by ServeHTTP need.
const requestStackSize = 6 << 10

// growStack grows the goroutine's stack once, while there are few frames to copy. net/http runs each request on its own goroutine, whose
// stack starts at 2 KiB. Without growStack the stack would grow twice during a request, and all frames would be copied each time.
//
//go:noinline
func growStack() {
	var padding [requestStackSize]byte
	runtime.KeepAlive(&padding)
}
