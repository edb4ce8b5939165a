package serve

import (
	"context"
	"time"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/process"
	"github.com/leasehold/leasehold/httpapi/controllers"
)

// conditionEvery is the time between two looks at the condition of a task.
const conditionEvery = 250 * time.Millisecond

// standing tells whether the cluster is a guest: whether any member has an etcd port. The Leases are then those of a Kubernetes
// cluster, which has its own controllers and namespaces. *account implements it.
type standing interface {
	// isGuest answers from what each member said last.
	isGuest() bool
	// askMembers returns when the other members have answered again, or after agreementTimeout.
	askMembers(ctx context.Context)
}

func (a *account) isGuest() bool { return a.etcdPort || a.agreement.anyEtcdPort() }

func (a *account) askMembers(ctx context.Context) { a.agreement.ask(ctx, a.node.Load(), a.settings) }

// unlessGuest runs a task only while the cluster is no guest.
type unlessGuest struct {
	standing
	task controllers.Task
}

// Run implements controllers.Task.
func (u unlessGuest) Run(ctx context.Context) error {
	u.askMembers(ctx) // a node that has just started knows nothing of the others
	return onlyWhile{func() bool { return !u.isGuest() }, u.task}.Run(ctx)
}

// onlyWhile runs a task only while a condition holds.
type onlyWhile struct {
	holds func() bool
	task  controllers.Task
}

// Run implements controllers.Task.
func (o onlyWhile) Run(ctx context.Context) error {
	for o.await(ctx, true) {
		stop := process.Background(ctx, func(ctx context.Context) { _ = o.task.Run(ctx) }) // each task logs its own errors
		o.await(ctx, false)
		stop()
	}
	return ctx.Err()
}

// await returns true once holds returns want, and false once ctx has ended.
func (o onlyWhile) await(ctx context.Context, want bool) bool {
	for ctx.Err() == nil && o.holds() != want {
		controllers.Pause(ctx, conditionEvery)
	}
	return ctx.Err() == nil
}

// taskFunc is a function as a controllers.Task.
type taskFunc func(context.Context)

// Run implements controllers.Task.
func (f taskFunc) Run(ctx context.Context) error {
	f(ctx)
	return ctx.Err()
}
