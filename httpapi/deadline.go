package httpapi

import (
	"context"
	"sync"
	"time"

	"go.opentelemetry.io/otel/trace"
)

// collectionDeadline limits the duration of a deletecollection, counted from its arrival. It is longer than Config.Deadline, which is kept
// short for Lease renewals. Config.Deadline still applies to each individual deletion.
const collectionDeadline = 30 * time.Second

// deadline returns the time by which the response to a write must be sent. After it the client gets 504 (unknown outcome), even if the write succeeded,
// because a late success could tell a client that it has renewed a Lease that another client already holds.
func (s *server) deadline(q *request) time.Time {
	if q.verb == "deletecollection" {
		return q.arrived.Add(collectionDeadline)
	}
	return q.arrived.Add(s.config.Deadline)
}

// pastDeadline reports whether the request is a write whose deadline has passed.
func (s *server) pastDeadline(q *request) bool {
	return q.isWrite && elapsed(q.arrived, time.Now()) > s.deadline(q).Sub(q.arrived)
}

// elapsed returns the duration by the monotonic clock or by the wall clock, whichever is longer, because on Linux the monotonic clock stops
// while the machine is suspended. As a result, setting the wall clock forward can make a timely write count as late.
func elapsed(from, to time.Time) time.Duration {
	return max(to.Sub(from), to.Round(0).Sub(from.Round(0))) // Round strips the monotonic reading
}

// commandContext returns a context for proposals that expires at the request's deadline and carries the request's trace span.
func (s *server) commandContext(q *request) context.Context {
	ctx := s.deadlines.contextUntil(s.deadline(q))
	if q.span != nil {
		return trace.ContextWithSpan(ctx, q.span)
	}
	return ctx
}

// deadlineContexts provides contexts for proposals. Requests with nearly the same deadline share one context and its timer, because a timer
// per request would cost a microsecond, which is significant for a renewal. The contexts are not canceled when a client disconnects,
// because a proposal cannot be withdrawn anyway.
type deadlineContexts struct {
	granularity time.Duration

	mu      sync.Mutex // guards the fields below
	expiry  time.Time
	current context.Context
	cancel  context.CancelFunc // never called: the context expires soon by itself
}

func newDeadlineContexts(deadline time.Duration) *deadlineContexts {
	return &deadlineContexts{granularity: deadline / 50}
}

// contextUntil returns a context that expires within d.granularity of deadline.
func (d *deadlineContexts) contextUntil(deadline time.Time) context.Context {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.current == nil || deadline.Sub(d.expiry).Abs() >= d.granularity {
		d.expiry = deadline
		d.current, d.cancel = context.WithDeadline(context.Background(), deadline)
	}
	return d.current
}
