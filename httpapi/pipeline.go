package httpapi

import (
	"errors"
	"net/http"
	"runtime"
	"runtime/debug"
	"time"

	"github.com/leasehold/leasehold/httpapi/audit"
)

// ServeHTTP is the pipeline: recover, request info, log and metrics, authenticate, impersonate, authorise, limits, verb,
// answer.
func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	deepen()
	out := &writer{ResponseWriter: w}
	q := &request{http: r, out: out, arrived: time.Now(), encodings: s.encodings, admission: admission{limits: s.limits}}
	defer q.over.Store(true)
	defer func() { s.audit(q, audit.ResponseComplete, out.code) }()
	defer s.observe(q, out)
	defer q.endSpan(out)
	defer s.recover(q, out)

	q.target = s.routes.find(r)
	defer q.leave()

	answer, err := s.perform(q)
	if errors.Is(err, errTooManyRequests) || errors.Is(err, errTooManyWatches) || errors.Is(err, errTooManyConnections) {
		q.leave()
		q.pause()
	}
	if err != nil {
		s.refuse(out, q, err)
		if q.gaveUp {
			out.code = 499 // nginx's "client closed request", for metrics and logs: a 429 or 504 would count as the server's failure
		}
		return
	}
	if answer.object != nil {
		q.trail.answered = answer.object.Key.Name
	}
	s.respond(out, q, answer)
}

// perform checks the request and runs its verb.
func (s *server) perform(q *request) (*response, error) {
	// Refusals are encoded in the requested form too, so the form comes first. An unacceptable form is reported only after authorization.
	var unacceptable error
	q.form, unacceptable = negotiate(q)
	var err error
	q.sender, err = s.authenticate(q)
	if err := q.parseQuery(); err != nil {
		return nil, err // even if authentication failed
	}
	if err != nil {
		return nil, err
	}
	if err := s.admitConnection(q); err != nil {
		return nil, err
	}
	if q.user, err = s.impersonate(q); err != nil {
		return nil, err
	}
	if q.reached, err = s.authorize(q); err != nil {
		return nil, err
	}
	q.span = s.startSpan(q)
	q.routed = q.known
	if unacceptable != nil {
		return nil, unacceptable
	}
	if err := q.enter(); err != nil {
		return nil, err
	}
	if err := q.readBody(); err != nil {
		return nil, err
	}
	if q.verb == "watch" {
		// A node that is not ready may lag without knowing it. Its watch would show old state for as long as it lasts.
		if err := s.awaitReady(q); err != nil {
			return nil, err
		}
	}
	if q.writes {
		if err := s.checkQuorum(); err != nil {
			return nil, err
		}
	}
	return q.answer(q)
}

// recover answers 500 when a verb panicked, so that one bad request does not end the process and all others with it.
func (s *server) recover(q *request, out *writer) {
	cause := recover()
	if cause == nil {
		return
	}
	q.trail.panicked = true
	if cause == http.ErrAbortHandler {
		panic(cause)
	}
	s.logger.Error("request panicked", "method", q.http.Method, "path", q.http.URL.Path, "cause", cause, "stack", string(debug.Stack()))
	if out.code != 0 {
		// Part of the answer has been sent. Closing the connection is the only way left to say that it is incomplete.
		panic(http.ErrAbortHandler)
	}
	s.refuse(out, q, errPanicked)
}

// stackRoom is more stack than a request needs below the pipeline, in bytes.
const stackRoom = 6 << 10

// deepen grows the stack of a new goroutine once, while there are few frames to copy. net/http runs each request on its own goroutine,
// whose stack begins with 2 KiB. Without deepen the stack would grow twice during a request, and all frames would be copied each time.
//
//go:noinline
func deepen() {
	var room [stackRoom]byte
	runtime.KeepAlive(&room)
}
