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
	options    Options
	history    History
	closedChan chan struct{} // always closed; History.After returns it when more events are available already

	// view contains everything that readers see. It is replaced atomically, so a reader that has seen an event or an applied index also
	// sees a state that includes it.
	view atomic.Pointer[view]

	mark atomic.Pointer[Mark] // the state last captured for a consistency check between members, or nil

	mu       sync.Mutex // guards sessions; ApplyBatch holds it for a whole batch, Hash and Snapshot only briefly
	sessions sessions

	indexWaiters    waiters
	revisionWaiters waiters
}

// view is the immutable, published result of applying a batch of log entries.
type view struct {
	state         *State
	window        window                  // the history; window.newest equals state.revision
	historyLimit  uint64                  // the oldest events are discarded when window.bytes exceeds this limit
	changed       chan struct{}           // closed when new events are published, or a snapshot is restored
	index, term   uint64                  // Raft index and term of the last applied log entry
	dataDirIDs    map[string]string       // maps the ID of each member that has joined to the random ID of its data directory
	level         uint64                  // the cluster's feature level; 0 means LevelFirst
	memberConfigs map[string]memberConfig // by node ID; set by OpMember
}

// Options configures a Machine. All members of a cluster use the same options.
type Options struct {
	// TailEvents and TailBytes limit how much recent history a snapshot includes. Zero means the default, and a negative value means none.
	TailEvents int
	TailBytes  int
}

// By default, a snapshot includes up to 30 s of history at 10,000 changes a second.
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
	m := &Machine{options: options, closedChan: make(chan struct{}), sessions: newSessions()}
	m.history.machine = m
	close(m.closedChan)
	m.view.Store(&view{
		state:        &State{revision: FirstRevision},
		window:       window{oldest: FirstRevision, newest: FirstRevision},
		historyLimit: DefaultHistoryBytes,
		changed:      make(chan struct{}),
	})
	return m
}

// State returns the current state. The result is immutable: call State again to see later changes.
func (m *Machine) State() *State { return m.view.Load().state }

// History returns the retained changes up to the current state. The result stays valid across Restore.
func (m *Machine) History() *History { return &m.history }

// Applied returns the index and term of the last log entry of any kind that has been applied here.
func (m *Machine) Applied() (index, term uint64) {
	v := m.view.Load()
	return v.index, v.term
}

// WaitIndex returns once the machine has applied the log up to index, or with the context's error.
func (m *Machine) WaitIndex(ctx context.Context, index uint64) error {
	return m.indexWaiters.wait(ctx, index, m.appliedIndex)
}

// WaitRevision returns once the state has reached revision, or with the context's error.
func (m *Machine) WaitRevision(ctx context.Context, revision uint64) error {
	return m.revisionWaiters.wait(ctx, revision, m.currentRevision)
}

func (m *Machine) appliedIndex() uint64    { return m.view.Load().index }
func (m *Machine) currentRevision() uint64 { return m.view.Load().state.revision }

// Incarnation returns the recorded incarnation of a member (the random ID of its data directory), and whether one is recorded.
func (m *Machine) Incarnation(node string) (string, bool) {
	dataDirID, ok := m.view.Load().dataDirIDs[node]
	return dataDirID, ok
}

// Sessions returns the open session of each node, together with the applied index and term at which they were read.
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

// StoreConfiguration implements raft.ConfigurationStore. Raft calls it instead of ApplyBatch for a configuration entry when it applies
// entries one at a time. The machine only advances its applied index, and does not store the configuration.
func (m *Machine) StoreConfiguration(index uint64, _ raft.Configuration) {
	next := *m.view.Load()
	next.index = index
	m.publish(&next)
}

// publish makes next visible to readers, then wakes the callers that wait for an index, a revision or new events.
func (m *Machine) publish(next *view) {
	previous := m.view.Load()
	m.view.Store(next)
	if next.changed != previous.changed {
		close(previous.changed)
	}
	if next.window.oldest != previous.window.oldest {
		m.history.pastStateCache.evictBefore(next.window.oldest)
	}
	m.indexWaiters.wake(next.index)
	m.revisionWaiters.wake(next.state.revision)
}
