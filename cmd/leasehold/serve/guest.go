package serve

import (
	"context"
	"time"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/process"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/httpapi/controllers"
)

// conditionEvery is the least time between two looks at the condition of a task.
const conditionEvery = 250 * time.Millisecond

// standing tells whether the cluster is a guest: whether any member has an etcd port. The Leases are then those of a Kubernetes
// cluster, which has its own controllers and namespaces. *account implements it.
type standing interface {
	// isGuest answers from what each member said last.
	isGuest() bool
	// awaitGuest returns when isGuest returns want, or ctx ends.
	awaitGuest(ctx context.Context, want bool)
	// askMembers returns when the other members have answered again, or after agreementTimeout.
	askMembers(ctx context.Context)
}

func (a *account) isGuest() bool { return a.etcdPort || a.agreement.anyEtcdPort() }

func (a *account) awaitGuest(ctx context.Context, want bool) {
	for compared := a.agreement.nextComparison(); a.isGuest() != want; compared = a.agreement.nextComparison() {
		select {
		case <-compared:
		case <-ctx.Done():
			return
		}
	}
}

func (a *account) askMembers(ctx context.Context) { a.agreement.ask(ctx, a.node.Load(), a.settings) }

// unlessGuest runs a task only while the cluster is no guest.
type unlessGuest struct {
	standing
	task controllers.Task
}

// Run implements controllers.Task.
func (u unlessGuest) Run(ctx context.Context) error {
	u.askMembers(ctx) // a node that has just started knows nothing of the others
	return onlyWhile{func(ctx context.Context, want bool) { u.awaitGuest(ctx, !want) }, u.task}.Run(ctx)
}

// unlessMoving runs a task only while the store's objects are its own. During a move they are a copy.
func unlessMoving(store httpapi.Store, task controllers.Task) controllers.Task {
	return onlyWhile{func(ctx context.Context, want bool) {
		for state := store.State(); ctx.Err() == nil && (state.Move().Phase == fsm.Own) != want; state = store.State() {
			controllers.Pause(ctx, conditionEvery)
			_ = store.WaitRevision(ctx, state.Revision()+1) // a new phase has a new revision; it fails only when ctx ends
		}
	}, task}
}

// onlyWhile runs a task only while a condition holds.
type onlyWhile struct {
	await func(ctx context.Context, want bool) // returns when the condition is want, or ctx ends
	task  controllers.Task
}

// Run implements controllers.Task.
func (o onlyWhile) Run(ctx context.Context) error {
	for o.await(ctx, true); ctx.Err() == nil; o.await(ctx, true) {
		stop := process.Background(ctx, func(ctx context.Context) { _ = o.task.Run(ctx) }) // each task logs its own errors
		o.await(ctx, false)
		stop()
	}
	return ctx.Err()
}

// taskFunc is a function as a controllers.Task.
type taskFunc func(context.Context)

// Run implements controllers.Task.
func (f taskFunc) Run(ctx context.Context) error {
	f(ctx)
	return ctx.Err()
}
