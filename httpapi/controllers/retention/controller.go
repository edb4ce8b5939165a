package retention

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"

	"github.com/leasehold/leasehold/cluster/store"
	"github.com/leasehold/leasehold/cluster/tick"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/kinds/event"
	"github.com/leasehold/leasehold/httpapi/wallclock"
)

const (
	// countEvery is the time between two counts of the Events. A count reads none of them.
	countEvery = time.Second
	// expireEvery is the time between two scans for expired Events. A scan decodes all of them.
	expireEvery = time.Minute
	// removalsAtOnce limits the concurrent removals. They share batches in the log.
	removalsAtOnce = 64
)

// Controller removes Events. Make it with New.
type Controller struct {
	node   store.Node
	logger hclog.Logger
}

// New returns a controller that does nothing until it is run.
func New(node store.Node, logger hclog.Logger) *Controller { return &Controller{node, logger} }

// Run removes Events until ctx ends.
func (c *Controller) Run(ctx context.Context) error {
	var scanned time.Time
	for ctx.Err() == nil {
		if time.Since(scanned) >= expireEvery {
			scanned = time.Now()
			c.remove(ctx, expired(c.node.State(), wallclock.Now()))
		}
		c.remove(ctx, surplus(c.node.State()))
		tick.Wait(ctx, countEvery)
	}
	return ctx.Err()
}

func expired(state *fsm.State, now time.Time) []*fsm.Object {
	var due []*fsm.Object
	for version := range state.Scan(event.Resource, "", "") {
		var e corev1.Event
		if e.Unmarshal(version.Data) != nil || !changedLately(&e, now) {
			due = append(due, version)
		}
	}
	return due
}

// changedLately looks at the times that nodes set, since the clock of a recorder may be wrong. A time far in the future does not count:
// clients can write managedFields, and a node's clock may have been set back.
func changedLately(e *corev1.Event, now time.Time) bool {
	recent := func(t time.Time) bool { return now.Sub(t).Abs() < event.Lifetime }
	for _, entry := range e.ManagedFields {
		if entry.Time != nil && recent(entry.Time.Time) {
			return true
		}
	}
	return recent(e.CreationTimestamp.Time)
}

// surplus returns all Events but the event.Kept that changed last.
func surplus(state *fsm.State) []*fsm.Object {
	over := state.Count(event.Resource, "", "") - event.Kept
	if over <= 0 {
		return nil
	}
	byAge := func(a, b *fsm.Object) int { return cmp.Compare(a.Revision, b.Revision) }
	return slices.SortedFunc(state.Scan(event.Resource, "", ""), byAge)[:over]
}

// remove deletes these very versions, and stops at the first error.
func (c *Controller) remove(ctx context.Context, versions []*fsm.Object) {
	removals, going := errgroup.WithContext(ctx)
	removals.SetLimit(removalsAtOnce)
	for _, version := range versions {
		if going.Err() != nil {
			break
		}
		removals.Go(func() error { return c.removeOne(going, version) })
	}
	if err := removals.Wait(); err != nil && ctx.Err() == nil {
		c.logger.Warn("failed to delete old Events; will retry", "error", err)
	}
}

func (c *Controller) removeOne(ctx context.Context, version *fsm.Object) error {
	ctx, cancel := context.WithTimeout(ctx, store.DefaultDeadline)
	defer cancel()
	_, err := store.Once(ctx, c.node, fsm.Command{
		Op: fsm.OpDelete, Key: version.Key, UID: version.UID, Expect: fsm.Expect{Revision: version.Revision, UID: version.UID},
	})
	if errors.Is(err, store.ErrRefused) { // changed or deleted meanwhile
		return nil
	}
	return err
}
