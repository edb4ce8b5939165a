package nemesis

import (
	"context"
	"slices"
	"sync"

	"github.com/leasehold/leasehold/jepsen/history"
)

// Life is the former name of StartOptions.
//
// Deprecated: use StartOptions.
type Life = StartOptions

// TearLastBit is the former name of FlipSnapshotBit.
//
// Deprecated: use FlipSnapshotBit.
const TearLastBit = FlipSnapshotBit

// CanKeepFiles is the capability of a Keeper.
//
// Deprecated: every Target has it.
const CanKeepFiles Capability = "keep-files"

// Keeper is the part of a Target that copies a node's files and gives them back.
//
// Deprecated: use Target.
type Keeper interface {
	Keep(node string) error
	Restore(node string) error
}

// Pulse is the part of a Target that knows which processes exist.
//
// Deprecated: use Target.
type Pulse interface {
	Alive(node string) bool
}

// Registrar is the part of an Operator that changes the members.
//
// Deprecated: use Operator. A Nemesis calls these methods only on a whole Operator.
type Registrar interface {
	Remove(ctx context.Context, node string) error
	Member(ctx context.Context, node string) (bool, error)
	Renew(node string) error
}

// Rotator is the part of an Operator that replaces certificates.
//
// Deprecated: use Operator. A Nemesis calls this method only on a whole Operator.
type Rotator interface {
	Rotate(ctx context.Context) ([]string, error)
}

// Rebuilder is the part of an Operator that saves and restores backups.
//
// Deprecated: use Operator. A Nemesis calls these methods only on a whole Operator.
type Rebuilder interface {
	Save(ctx context.Context) error
	Rebuild(ctx context.Context) (told string, err error)
}

// Exchanger is a Target with two versions of the server. Exchange makes a node run the other one from its next start on, and returns it.
//
// Deprecated: use Operator. A Nemesis calls Upgrade instead.
type Exchanger interface {
	Exchange(node string) (version string, err error)
}

// Run causes the faults of a schedule and heals the cluster.
//
// Deprecated: use New and Nemesis.Run.
func Run(ctx context.Context, target Target, s Schedule, recorder *history.Recorder, hooks Hooks) error {
	return New(target, recorder, hooks).Run(ctx, s)
}

// Heal starts the nodes that are down, and waits until all are ready. It must not be called during Run.
//
// Deprecated: Nemesis.Run heals the cluster before it returns.
func (n *Nemesis) Heal(ctx context.Context) error {
	watching, stop := context.WithCancel(context.WithoutCancel(ctx))
	var observer sync.WaitGroup
	observer.Go(func() { n.Observe(watching) })
	defer observer.Wait()
	defer stop()
	return n.heal(ctx)
}

// Without returns the schedule without the entries that have these indexes.
//
// Deprecated: use Keep.
func (s Schedule) Without(indexes ...int) Schedule {
	s.Entries = slices.DeleteFunc(slices.Clone(s.Entries), func(e Entry) bool { return slices.Contains(indexes, e.Index) })
	return s
}
