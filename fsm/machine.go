package fsm

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// DefaultHistoryBytes bounds a new cluster's history until an OpCompact sets another bound.
const DefaultHistoryBytes = 1 << 30

// Machine applies the log. It implements raft.BatchingFSM and raft.ConfigurationStore.
type Machine struct {
	options Options
	history History
	closed  chan struct{} // closed from the beginning

	// view is everything that readers see. It is replaced as a whole, so a reader that got an event or learned an index
	// also finds the state that goes with it.
	view atomic.Pointer[view]

	mark atomic.Pointer[Mark] // nil before the first

	mu       sync.Mutex // guards sessions; the writer holds it for a batch, Hash for as long as it takes to share them
	sessions sessions

	indexes   waiters
	revisions waiters
}

// view is the result of one batch. It never changes.
type view struct {
	state        *State
	window       window            // its newest is the state's revision
	limit        uint64            // bound on window.bytes
	changed      chan struct{}     // closed when a view with more events, or after a Restore, has been published
	index, term  uint64            // of the last entry applied
	incarnations map[string]string // by node ID, of the members that have joined
	level        uint64            // 0 is LevelFirst
	records      map[string]record // by node ID, as OpMember set them
}

// Options bound what a machine keeps. All members of a cluster use the same.
type Options struct {
	// TailEvents and TailBytes bound the history that a snapshot contains. Zero means the default; a negative value
	// means no history.
	TailEvents int
	TailBytes  int
}

// The default tail: 30 s at 10,000 changes a second.
const (
	DefaultTailEvents = 300_000
	DefaultTailBytes  = 64 << 20
)

// New returns an empty machine at FirstRevision.
func New(options Options) *Machine {
	if options.TailEvents == 0 {
		options.TailEvents = DefaultTailEvents
	}
	if options.TailBytes == 0 {
		options.TailBytes = DefaultTailBytes
	}
	m := &Machine{options: options, closed: make(chan struct{}), sessions: newSessions()}
	m.history.machine = m
	close(m.closed)
	m.view.Store(&view{
		state:   &State{revision: FirstRevision},
		window:  window{oldest: FirstRevision, newest: FirstRevision},
		limit:   DefaultHistoryBytes,
		changed: make(chan struct{}),
	})
	return m
}

// State returns the newest state. A reader that wants a newer one asks again.
func (m *Machine) State() *State { return m.view.Load().state }

// History returns the window of changes up to the newest state. The value stays valid across Restore.
func (m *Machine) History() *History { return &m.history }

// Applied returns the index and term of the last log entry of any kind that has been applied here.
func (m *Machine) Applied() (index, term uint64) {
	v := m.view.Load()
	return v.index, v.term
}

// WaitIndex returns once the machine has applied the log up to index, or with the context's error.
func (m *Machine) WaitIndex(ctx context.Context, index uint64) error {
	return m.indexes.wait(ctx, index, m.reachedIndex)
}

// WaitRevision returns once the state has reached revision, or with the context's error.
func (m *Machine) WaitRevision(ctx context.Context, revision uint64) error {
	return m.revisions.wait(ctx, revision, m.reachedRevision)
}

func (m *Machine) reachedIndex() uint64    { return m.view.Load().index }
func (m *Machine) reachedRevision() uint64 { return m.view.Load().state.revision }

// Incarnation returns the recorded incarnation of a member's data directory, and whether one is recorded.
func (m *Machine) Incarnation(node string) (string, bool) {
	incarnation, ok := m.view.Load().incarnations[node]
	return incarnation, ok
}

// Sessions returns the open session of each node, and the result of Applied at the same moment.
func (m *Machine) Sessions() (open map[string]SessionID, index, term uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	open = make(map[string]SessionID, len(m.sessions.open))
	for id, session := range m.sessions.open {
		open[session.node] = id
	}
	index, term = m.Applied()
	return open, index, term
}

// StoreConfiguration implements raft.ConfigurationStore. Raft calls it instead of ApplyBatch when it applies entries
// one at a time. The machine keeps only the index, which must advance, and not the configuration.
func (m *Machine) StoreConfiguration(index uint64, _ raft.Configuration) {
	next := *m.view.Load()
	next.index = index
	m.publish(&next)
}

// publish replaces the view, then wakes the callers that wait for its index, its revision or more events.
func (m *Machine) publish(next *view) {
	last := m.view.Load()
	m.view.Store(next)
	if next.changed != last.changed {
		close(last.changed)
	}
	if next.window.oldest != last.window.oldest {
		m.history.past.trim(next.window.oldest)
	}
	m.indexes.wake(next.index)
	m.revisions.wake(next.state.revision)
}
