package coordinated

import (
	"context"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
	"github.com/leasehold/leasehold/httpapi/wallclock"
)

// Store holds this node's state.
type Store interface {
	State() *fsm.State
	History() *fsm.History
}

// Writer writes through the log; *controllers.Writer implements it. Errors wrap store.ErrRefused if a precondition does not hold: for
// Create that the name is free, for Update and Delete that the stored object has the uid and resourceVersion of the argument.
type Writer interface {
	Create(ctx context.Context, next object.Object) error
	Update(ctx context.Context, next object.Object) error
	Delete(ctx context.Context, seen object.Object) error
}

// Controller elects the holders of Leases. Make it with New.
type Controller struct {
	store   Store
	writer  Writer
	metrics *Metrics
	logger  hclog.Logger
	lines   *rate.Limiter // of limitedLogger
}

// New returns a controller that does nothing until it is run.
func New(store Store, writer Writer, metrics *Metrics, logger hclog.Logger) *Controller {
	return &Controller{store: store, writer: writer, metrics: metrics, logger: logger, lines: rate.NewLimiter(rate.Every(10*time.Second), 100)}
}

// limitedLogger returns the logger for one line of a kind that each of thousands of dead candidates can cause. Debug logs have no limit.
func (c *Controller) limitedLogger() hclog.Logger {
	if c.logger.IsDebug() || c.lines.Allow() {
		return c.logger
	}
	return hclog.NewNullLogger()
}

const (
	followBatch = 1024
	// pause is the shortest time between two reads of a busy history.
	pause = 5 * time.Millisecond
	// electionsAtOnce limits the elections decided in one round, writesAtOnce the concurrent writes.
	electionsAtOnce = 64
	writesAtOnce    = 16
	// retryAfter is when an election with writes is decided again, if no event comes sooner.
	retryAfter = time.Second
	// resyncAfter is when to look again for candidates that were ignored because the index was full.
	resyncAfter = time.Minute
)

// Run elects until ctx ends. Each run starts without observations.
func (c *Controller) Run(ctx context.Context) error {
	x := newIndex(func() { c.metrics.pings.WithLabelValues("answered").Inc() })
	defer c.metrics.know(0, 0)
	revision := c.sync(x)
	synced := time.Now()
	wait := time.NewTimer(0)
	defer wait.Stop()
	for {
		events, more, err := c.store.History().After(revision, followBatch)
		if err != nil || x.ignored && time.Since(synced) > resyncAfter {
			revision, synced = c.sync(x), time.Now()
			continue
		}
		state, now, wall := c.store.State(), time.Now(), wallclock.Now()
		for i := range events {
			x.observe(&events[i], state, now, wall)
			revision = events[i].Revision
		}
		c.metrics.know(len(x.elections), len(x.contenders))
		if len(events) < followBatch { // otherwise there are more events, and the index may be old
			c.decide(ctx, x)
		}
		// This round's own writes cause events at once. The pause collects them, and the other events of a busy store, for one round.
		wait.Reset(pause)
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-wait.C:
		}
		wait.Reset(x.idle(time.Now(), resyncAfter))
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-more:
		case <-wait.C:
		}
	}
}

// sync reads everything that is stored, and returns the revision after which to read events.
func (c *Controller) sync(x *index) uint64 {
	state := c.store.State()
	x.sync(state, time.Now(), wallclock.Now())
	if x.ignored {
		c.logger.Warn("too many candidates for coordinated leader election: some are ignored until others are removed",
			"limit", maxContenders, "limit_per_lease", maxOfOne)
	}
	return state.Revision()
}

// idle returns the time until the next decision is due, but no more than most.
func (x *index) idle(now time.Time, most time.Duration) time.Duration {
	if len(x.queue) == 0 {
		return most
	}
	return max(0, min(most, x.queue[0].due.Sub(now)))
}

// decide makes the decisions that are due, and their writes.
func (c *Controller) decide(ctx context.Context, x *index) {
	var writes errgroup.Group
	writes.SetLimit(writesAtOnce)
	now, wall := time.Now(), wallclock.Now()
	for range electionsAtOnce {
		e := x.queue.next(now)
		if e == nil {
			break
		}
		d := e.decide(now, wall)
		c.tell(e, &d, now)
		if len(d.actions) > 0 {
			d.wake(now.Add(retryAfter))
		}
		if !d.again.IsZero() {
			x.queue.at(e, d.again)
		}
		for _, a := range d.actions {
			writes.Go(func() error {
				c.perform(ctx, a)
				return nil
			})
		}
	}
	_ = writes.Wait() // perform logs errors
}
