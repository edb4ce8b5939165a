package termination

import (
	"context"
	"errors"
	"iter"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/leasehold/leasehold/cluster/store"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/kinds/namespace"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
	"github.com/leasehold/leasehold/httpapi/media"
	"github.com/leasehold/leasehold/httpapi/wallclock"
)

const (
	// lookEvery is the least time between two looks for namespaces that are being deleted.
	lookEvery = 100 * time.Millisecond
	// heldPause is the time before the controller looks again at a namespace that has to wait.
	heldPause = time.Second
	// deletionsAtOnce limits the concurrent deletions. deletionsInTurn limits the deletions in one namespace before the next one has its
	// turn.
	deletionsAtOnce = 16
	deletionsInTurn = 1024
)

// Store holds this node's state.
type Store interface{ State() *fsm.State }

// Writer reads and changes the objects of a namespace; *controllers.Writer implements it. Errors wrap store.ErrRefused if the stored object
// has another uid or resourceVersion than the argument.
type Writer interface {
	Contents(state *fsm.State, namespace string) iter.Seq2[schema.GroupResource, object.Object]
	Update(ctx context.Context, next object.Object) error
	Delete(ctx context.Context, seen object.Object) error
}

// Controller completes the deletion of namespaces. Make it with New.
type Controller struct {
	store  Store
	writer Writer
	logger hclog.Logger
}

// New returns a controller that does nothing until it is run.
func New(store Store, writer Writer, logger hclog.Logger) *Controller {
	return &Controller{store, writer, logger}
}

// Run completes deletions until ctx ends.
func (c *Controller) Run(ctx context.Context) error {
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	held := make(map[string]time.Time) // the held namespaces, and when each was last looked at
	for {
		maps.DeleteFunc(held, func(_ string, looked time.Time) bool { return time.Since(looked) >= heldPause })
		state, idle := c.store.State(), true
		for stored := range state.Scan(namespace.Resource, "", "") {
			if !deleted(stored) {
				continue
			}
			idle = false
			name := stored.Key.Name
			if _, pauses := held[name]; !pauses && c.end(ctx, name) {
				held[name] = time.Now()
			}
		}
		// A scan visits every Namespace object, so renewals of Leases must not cause one.
		for revision, due := state.Revision(), false; !due; {
			if idle {
				c.awaitChange(ctx, revision)
			}
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-tick.C:
			}
			revision, due = c.namespaceChangedAfter(revision)
			due = due || !idle
		}
	}
}

// namespaceChangedAfter reports whether a Namespace object may have changed after revision. If none has, it returns the last revision that it checked.
func (c *Controller) namespaceChangedAfter(revision uint64) (checked uint64, changed bool) {
	store, ok := c.store.(interface{ History() *fsm.History })
	if !ok {
		return 0, true
	}
	for {
		events, _, err := store.History().After(revision, math.MaxInt)
		if err != nil || slices.ContainsFunc(events, func(e fsm.Event) bool { return e.Object.Key.Resource == namespace.Resource }) {
			return 0, true
		}
		if len(events) == 0 {
			return revision, false
		}
		revision = events[len(events)-1].Revision
	}
}

// awaitChange returns once the store has a change after revision, or ctx has ended. It returns at once if the store has no history.
func (c *Controller) awaitChange(ctx context.Context, revision uint64) {
	store, ok := c.store.(interface{ History() *fsm.History })
	if !ok {
		return
	}
	if events, more, err := store.History().After(revision, 1); err == nil && len(events) == 0 {
		select {
		case <-more:
		case <-ctx.Done():
		}
	}
}

// deleted tells whether a stored namespace is marked as deleted.
func deleted(stored *fsm.Object) bool { return media.Stored{Data: stored.Data}.Deleted() }

// end deletes the objects in a namespace, at most deletionsInTurn of them, and the namespace itself once it is empty. It returns true if
// the namespace has to wait for something.
func (c *Controller) end(ctx context.Context, name string) (held bool) {
	state := c.store.State()
	stored := state.Get(namespace.Key(name))
	if stored == nil || !deleted(stored) { // a client has finalized it since it was listed, and may have created it again
		return false
	}
	failure := c.empty(ctx, state, name)
	left := c.remaining(name)
	switch {
	case ctx.Err() != nil:
		return false
	case failure != nil:
		c.logger.Warn("failed to delete the objects in a terminating namespace; will retry", "namespace", name, "error", failure)
		return true
	case left.more:
		return false
	}
	opened, err := media.Stored{Codec: media.Namespaces, Data: stored.Data, Version: stored.Revision}.Decode()
	if err != nil {
		c.logger.Error("failed to decode a namespace; not deleting it", "namespace", name, "error", err)
		return true
	}
	n := opened.(*corev1.Namespace)
	if len(left.resources) == 0 {
		return c.release(ctx, n)
	}
	if left.tell(&n.Status, wallclock.Now()) && c.wrote(c.writer.Update(ctx, n), n) {
		c.logger.Info("namespace is not deleted yet: it still contains objects", "namespace", name, "objects", sentence(left.resources, "%s: %d"), "finalizers", sentence(left.finalizers, "%s: %d"))
	}
	return true
}

// empty deletes up to deletionsInTurn objects of a namespace that is marked as deleted in state. It returns the first error.
func (c *Controller) empty(ctx context.Context, state *fsm.State, name string) error {
	var deletions errgroup.Group
	deletions.SetLimit(deletionsAtOnce)
	count := 0
	for _, o := range c.writer.Contents(state, name) {
		if ctx.Err() != nil || count == deletionsInTurn {
			break
		}
		if o == nil || o.GetDeletionTimestamp() != nil {
			continue
		}
		count++
		deletions.Go(func() error {
			err := c.writer.Delete(ctx, o)
			if errors.Is(err, store.ErrRefused) { // it was changed meanwhile; the next turn deletes it
				return nil
			}
			return err
		})
	}
	return deletions.Wait()
}

// release removes the finalizer kubernetes from an empty namespace. Without any other finalizer the namespace is gone.
func (c *Controller) release(ctx context.Context, n *corev1.Namespace) (held bool) {
	before := len(n.Spec.Finalizers)
	n.Spec.Finalizers = slices.DeleteFunc(n.Spec.Finalizers, func(f corev1.FinalizerName) bool { return f == corev1.FinalizerKubernetes })
	left := len(n.Spec.Finalizers) + len(n.Finalizers)
	write := c.writer.Update
	switch {
	case left == 0 && before == 0: // the finalizer was removed before the deletion
		write = c.writer.Delete
	case len(n.Spec.Finalizers) == before:
		return true // held by finalizers that other programs remove
	}
	if !c.wrote(write(ctx, n), n) {
		return true
	}
	if left == 0 {
		c.logger.Info("deleted a namespace", "namespace", n.Name)
	}
	return false
}

// wrote tells whether a write to a namespace was done, and logs an error. A refused write is tried again with the newer version.
func (c *Controller) wrote(err error, n *corev1.Namespace) bool {
	if err != nil && !errors.Is(err, store.ErrRefused) && !errors.Is(err, context.Canceled) {
		c.logger.Warn("failed to update a terminating namespace; will retry", "namespace", n.Name, "error", err)
	}
	return err == nil
}
