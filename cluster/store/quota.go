package store

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/fsm"
)

// ErrQuota means that a write would take the store above its quota. Nothing was written.
var ErrQuota = errors.New("exceeded quota")

const (
	// reserveShare is the part of the quota by which the store may exceed it for namespaces that use little.
	reserveShare = 16
	// flightShare is the part of the quota that one node's writes in progress may add. A node does not see those of the others, so
	// each further node can take the store above the quota by that much, or by one object, and by smallGrowth for each update.
	flightShare = 128
	// smallGrowth is how many bytes an update may add without waiting for that share, so that renewals never queue behind creates.
	smallGrowth = 1 << 10
)

// Quota refuses the writes of one node that would make fsm.State.Bytes exceed a limit, except as fits allows. It decides before the
// proposal, so nodes may have different limits, and a state of any size can be restored.
type Quota struct {
	node   Node
	limit  int64
	spared func(current *fsm.Object, command *fsm.Command) bool

	flight  *semaphore.Weighted // of size share
	share   int64
	pending atomic.Int64 // bytes that the proposals in progress add
}

// NewQuota returns a quota of limit bytes. spared reports whether a create (current is nil) or a growing update is allowed in a full
// store too. The growth that it allows must be bounded for each object.
func NewQuota(node Node, limit int64, spared func(current *fsm.Object, command *fsm.Command) bool) *Quota {
	share := max(1, limit/flightShare)
	return &Quota{node: node, limit: limit, spared: spared, flight: semaphore.NewWeighted(share), share: share}
}

// Propose is the node's Propose, and may also return ErrQuota. Like every refusal, that rests on a state with all writes acknowledged
// before the call.
func (q *Quota) Propose(ctx context.Context, command fsm.Command) (fsm.Result, error) {
	for fresh := false; ; fresh = true {
		state := q.node.State()
		if fresh && state.Move().Phase != fsm.Own {
			return fsm.Result{Outcome: fsm.Moved, Revision: state.Revision()}, nil
		}
		current, outcome := predict(state, &command)
		if fresh && outcome != fsm.Accepted {
			return fsm.Result{Outcome: outcome, Revision: state.Revision()}, nil // what the log would answer
		}
		growth := growthOf(current, &command)
		if growth <= 0 {
			return q.node.Propose(ctx, command)
		}
		if q.fits(state, command.Key, growth) {
			if result, err := q.proposeWithin(ctx, command, growth); err != ErrQuota {
				return result, err
			}
		}
		if outcome == fsm.Accepted && q.spared(current, &command) {
			return q.node.Propose(ctx, command)
		}
		if fresh {
			return fsm.Result{}, fmt.Errorf("%w: the store holds %d of %d bytes (--quota-bytes) and has no space for %d more; "+
				"renewals, takeovers and deletes still work", ErrQuota, q.node.State().Bytes(), q.limit, growth)
		}
		if err := q.node.Barrier(ctx); err != nil {
			return fsm.Result{}, err
		}
	}
}

// proposeWithin proposes a command if its growth fits beside that of the proposals in progress, and else returns ErrQuota itself.
func (q *Quota) proposeWithin(ctx context.Context, command fsm.Command, growth int64) (fsm.Result, error) {
	if command.Op == fsm.OpCreate || growth > smallGrowth {
		weight := min(growth, q.share)
		if q.flight.Acquire(ctx, weight) != nil {
			return fsm.Result{}, cluster.ErrOverloaded
		}
		defer q.flight.Release(weight)
	}
	// pending is read before the state, and a proposal leaves it once it is in the state: only one that has timed out can be missed.
	pending := q.pending.Add(growth)
	defer q.pending.Add(-growth)
	if !q.fits(q.node.State(), command.Key, pending) {
		return fsm.Result{}, ErrQuota
	}
	return q.node.Propose(ctx, command)
}

// fits reports whether growth stays within the limit, or within the reserve above it. A namespace's objects of one resource may grow into
// the reserve while they take no more than is left of it. So each further namespace that leaks leaves half of the rest to the others.
func (q *Quota) fits(state *fsm.State, key fsm.Key, growth int64) bool {
	excess := state.Bytes() + growth - q.limit
	return excess <= 0 || state.BytesIn(key.Resource, key.Namespace)+growth <= q.limit/reserveShare-excess
}

// predict returns the outcome of a command in a state, and the version that it would replace, if any.
func predict(state *fsm.State, command *fsm.Command) (*fsm.Object, fsm.Outcome) {
	current := state.Get(command.Key)
	switch {
	case command.Op == fsm.OpCreate && current != nil:
		return nil, fsm.Exists
	case command.Op == fsm.OpCreate:
		return nil, fsm.Accepted
	case current == nil:
		return nil, fsm.Missing
	case !command.Expect.Holds(current):
		return nil, fsm.Conflict
	}
	return current, fsm.Accepted
}

// growthOf returns the most bytes that a command adds. current is nil if the version that it replaces is not known.
func growthOf(current *fsm.Object, command *fsm.Command) int64 {
	switch {
	case command.Op == fsm.OpCreate:
		return (&fsm.Object{Key: command.Key, UID: command.UID, Data: command.Object}).Size()
	case command.Op != fsm.OpUpdate:
		return 0
	case current == nil:
		return int64(len(command.Object))
	}
	return int64(len(command.Object) - len(current.Data))
}
