package serve

import (
	"context"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/process"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/httpapi/controllers"
)

// phaseCheckInterval is the minimum time between two checks of the migration phase.
const phaseCheckInterval = 250 * time.Millisecond

// etcdPortDetector reports whether any member has an etcd port. If so, the stored Leases belong to a Kubernetes cluster, which runs its own
// controllers and manages its own namespaces. *statusReporter implements it.
type etcdPortDetector interface {
	// clusterHasEtcdPort uses the settings that each member last reported.
	clusterHasEtcdPort() bool
	// waitForEtcdPort blocks until clusterHasEtcdPort returns want, or ctx is canceled.
	waitForEtcdPort(ctx context.Context, want bool)
	// refreshPeerSettings fetches the other members' settings, waiting at most peerQueryTimeout.
	refreshPeerSettings(ctx context.Context)
}

func (s *statusReporter) clusterHasEtcdPort() bool {
	return s.hasEtcdPort || s.peerSettings.anyEtcdPort()
}

func (s *statusReporter) waitForEtcdPort(ctx context.Context, want bool) {
	for compared := s.peerSettings.nextComparison(); s.clusterHasEtcdPort() != want; compared = s.peerSettings.nextComparison() {
		select {
		case <-compared:
		case <-ctx.Done():
			return
		}
	}
}

func (s *statusReporter) refreshPeerSettings(ctx context.Context) {
	s.peerSettings.refresh(ctx, s.node.Load(), s.settings)
}

// unlessEtcdPort runs a task only while no member has an etcd port.
type unlessEtcdPort struct {
	etcdPortDetector
	task controllers.Task
}

func (u unlessEtcdPort) Run(ctx context.Context) error {
	u.refreshPeerSettings(ctx) // a node that has just started does not know the other members' settings yet
	return conditionalTask{func(ctx context.Context, want bool) { u.waitForEtcdPort(ctx, !want) }, u.task}.Run(ctx)
}

// unlessMigrating pauses a task during a live migration, while this store contains only a copy of the Leases in the main etcd.
func unlessMigrating(store httpapi.Store, task controllers.Task) controllers.Task {
	return conditionalTask{func(ctx context.Context, want bool) {
		for state := store.State(); ctx.Err() == nil && (state.Move().Phase == fsm.Own) != want; state = store.State() {
			controllers.Pause(ctx, phaseCheckInterval)
			_ = store.WaitRevision(ctx, state.Revision()+1) // each phase change increments the revision; fails only if ctx is canceled
		}
	}, task}
}

// conditionalTask runs a task only while a condition is true.
type conditionalTask struct {
	waitForCondition func(ctx context.Context, want bool) // blocks until the condition equals want, or ctx is canceled
	task             controllers.Task
}

func (c conditionalTask) Run(ctx context.Context) error {
	for c.waitForCondition(ctx, true); ctx.Err() == nil; c.waitForCondition(ctx, true) {
		stop := process.Background(ctx, func(ctx context.Context) { _ = c.task.Run(ctx) }) // each task logs its own errors
		c.waitForCondition(ctx, false)
		stop()
	}
	return ctx.Err()
}

// taskFunc adapts a function to controllers.Task.
type taskFunc func(context.Context)

func (f taskFunc) Run(ctx context.Context) error {
	f(ctx)
	return ctx.Err()
}
