package cluster

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// phase is a step in a node's lifecycle:
//
//	restoring ─┐
//	           ├─> following <─> leading
//	waiting ───┘       └──────┬──────┘
//	                       removed          any phase ─> stopping
type phase int

const (
	restoring phase = iota // the node is about to bootstrap a cluster from a restored state
	waiting                // the data directory belongs to no cluster yet
	following              // Raft runs, and this node is a follower, a candidate, or a leader that accepts no proposals yet
	leading                // this node is the leader and accepts proposals
	removed                // the cluster has confirmed that the node is no longer a member
	stopping               // Close has been called
)

// leaderTerm is a Raft term in which this node is the leader and accepts proposals, having applied an entry of that term.
type leaderTerm struct {
	number uint64
	ctx    context.Context // canceled when this node loses leadership
}

// lifecycleState is the node's phase and the values that belong to it. It is immutable. The raft and term fields stay set during shutdown, so that the
// node can finish proposals and transfer leadership.
type lifecycleState struct {
	phase         phase
	raft          *raft.Raft    // nil until Raft has started
	term          *leaderTerm   // nil unless the node is the leader and accepts proposals
	removalReason error         // why the node is no longer a member; nil unless it was removed
	superseded    chan struct{} // closed when the next state is published
}

// lifecycle tracks a node's current phase. Readers take no lock.
type lifecycle struct {
	mu      sync.Mutex // serializes the transitions
	current atomic.Pointer[lifecycleState]
	removed chan struct{} // closed once removalReason is set
	stopped chan struct{} // closed once stopErr is set
	stopErr error         // the error that the first call of stop returned
}

func newLifecycle(restored bool) *lifecycle {
	l := &lifecycle{removed: make(chan struct{}), stopped: make(chan struct{})}
	first := lifecycleState{phase: waiting, superseded: make(chan struct{})}
	if restored {
		first.phase = restoring
	}
	l.current.Store(&first)
	return l
}

func (l *lifecycle) load() *lifecycleState { return l.current.Load() }

func (l *lifecycle) startRaft(r *raft.Raft) {
	l.transition(following, func(s *lifecycleState) { s.raft = r })
}

func (l *lifecycle) lead(t *leaderTerm) {
	l.transition(leading, func(s *lifecycleState) { s.term = t })
}
func (l *lifecycle) resign() { l.transition(following, func(s *lifecycleState) { s.term = nil }) }

// remove records that the cluster has removed this node. It must be called at most once.
func (l *lifecycle) remove(reason error) {
	l.transition(removed, func(s *lifecycleState) { s.removalReason = reason })
	close(l.removed)
}

// stop runs the shutdown steps on the first call. Later calls wait for them and return the same error. It avoids sync.Once, because a
// goroutine that is blocked on a mutex keeps the fake clock of testing/synctest from advancing.
func (l *lifecycle) stop(steps func() error) error {
	if l.transition(stopping, func(*lifecycleState) {}) == stopping {
		<-l.stopped
		return l.stopErr
	}
	defer close(l.stopped)
	l.stopErr = steps()
	return l.stopErr
}

// transition publishes the next state and returns the previous phase. The phase never moves back from removed or stopping.
func (l *lifecycle) transition(to phase, change func(*lifecycleState)) (from phase) {
	l.mu.Lock()
	defer l.mu.Unlock()
	next := *l.load()
	defer close(next.superseded)
	from, next.superseded = next.phase, make(chan struct{})
	if from < removed || to > from {
		next.phase = to
	}
	change(&next)
	l.current.Store(&next)
	return from
}
