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
	following              // Raft runs, and this node is not the leader, or is not yet ready to lead
	leading                // the node leads and is ready
	removed                // the cluster has confirmed that the node is no member any more
	stopping               // Close has been called
)

// leaderTerm is a Raft term in which this node is a ready leader: it has applied a command that it proposed in this term.
type leaderTerm struct {
	number uint64
	ctx    context.Context // canceled when this node loses leadership
}

// lifecycleState is an immutable phase with its data. A stopping node keeps raft and term, to commit its last proposals and transfer leadership.
type lifecycleState struct {
	phase      phase
	raft       *raft.Raft    // nil until Raft has started
	term       *leaderTerm   // nil unless the node is a ready leader
	removedBy  error         // nil unless the node was removed
	superseded chan struct{} // closed when the next state is published
}

// lifecycle tracks a node's current phase. Readers take no lock.
type lifecycle struct {
	mu      sync.Mutex // orders the transitions
	current atomic.Pointer[lifecycleState]
	removed chan struct{} // closed once removedBy is set
	stopped chan struct{} // closed once stopErr is set
	stopErr error         // the result of stop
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
	l.enter(following, func(s *lifecycleState) { s.raft = r })
}

func (l *lifecycle) lead(t *leaderTerm) { l.enter(leading, func(s *lifecycleState) { s.term = t }) }
func (l *lifecycle) resign()            { l.enter(following, func(s *lifecycleState) { s.term = nil }) }

// remove must be called at most once.
func (l *lifecycle) remove(reason error) {
	l.enter(removed, func(s *lifecycleState) { s.removedBy = reason })
	close(l.removed)
}

// stop runs steps on the first call, and every call returns the resulting error. It avoids sync.Once, because a goroutine that is blocked
// on a mutex keeps the clock of a synctest bubble from advancing.
func (l *lifecycle) stop(steps func() error) error {
	if l.enter(stopping, func(*lifecycleState) {}) == stopping {
		<-l.stopped
		return l.stopErr
	}
	defer close(l.stopped)
	l.stopErr = steps()
	return l.stopErr
}

// enter publishes the next state and returns the previous phase. The phase never moves back from removed or stopping.
func (l *lifecycle) enter(to phase, change func(*lifecycleState)) (from phase) {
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
