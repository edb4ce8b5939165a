package httpapi

import (
	"context"
	"sync"
	"time"

	"go.opentelemetry.io/otel/trace"
)

// collectionDeadline limits the time of a deletecollection, counted from its arrival. Each of its deletions is a command with a deadline
// of its own. No lock depends on when the whole request is answered.
const collectionDeadline = 30 * time.Second

// deadline returns the time by which a write must have been answered. When a renewal is answered later, another client may already hold
// the lock. So after the deadline the client gets an unknown outcome, whatever the result was.
func (s *server) deadline(q *request) time.Time {
	if q.verb == "deletecollection" {
		return q.arrived.Add(collectionDeadline)
	}
	return q.arrived.Add(s.config.Deadline)
}

// late tells whether the answer to a write is too late to be sent.
func (s *server) late(q *request) bool {
	return q.writes && elapsed(q.arrived, time.Now()) > s.deadline(q).Sub(q.arrived)
}

// elapsed is the time between two moments by the monotonic clock or by the wall clock, whichever is longer. On Linux the monotonic clock
// stops while the machine is suspended. If the wall clock is set forward during a write, an answer in time counts as late.
func elapsed(from, to time.Time) time.Duration {
	return max(to.Sub(from), to.Round(0).Sub(from.Round(0))) // Round strips the monotonic reading
}

// commandContext returns a context that ends at the request's deadline, and carries its span.
func (s *server) commandContext(q *request) context.Context {
	ctx := s.deadlines.until(s.deadline(q))
	if q.span != nil {
		return trace.ContextWithSpan(ctx, q.span)
	}
	return ctx
}

// deadlines provides contexts for commands. Commands that arrive within one tick share a context, and so a timer: a timer for each would
// cost a microsecond, which is much for a renewal. These contexts do not end when the client goes away, because a proposal cannot be
// withdrawn anyway.
type deadlines struct {
	tick time.Duration

	mu      sync.Mutex // guards what follows
	end     time.Time
	current context.Context
	cancel  context.CancelFunc // never called: the context ends at its deadline, which is near
}

func newDeadlines(deadline time.Duration) *deadlines {
	return &deadlines{tick: deadline / 50}
}

// until returns a context that ends at deadline, or up to a tick earlier or later.
func (d *deadlines) until(deadline time.Time) context.Context {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.current == nil || deadline.Sub(d.end).Abs() >= d.tick {
		d.end = deadline
		d.current, d.cancel = context.WithDeadline(context.Background(), deadline)
	}
	return d.current
}
