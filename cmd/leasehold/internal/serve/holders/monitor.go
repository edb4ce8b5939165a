// Package holders logs and counts the changes of the Leases' holders, and reports on the monitored Leases. It reads the node's watch history,
// so it sees the writes of all nodes and ports, and delays none of them. Nothing but the log and the metrics depends on it.
package holders

import (
	"context"
	"path/filepath"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leasehold/leasehold/cluster/tick"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/controllers"
	"github.com/leasehold/leasehold/httpapi/wallclock"
)

const (
	// readInterval is the shortest time between two reads of the history, so that a busy node does not wake the monitor for each write.
	readInterval = 100 * time.Millisecond
	// idleInterval is the longest.
	idleInterval = time.Second
	// maxDelay is how long a node may be not ready, or paused, before the changes that it reads next are marked as late.
	maxDelay = 3 * time.Second
)

// Node is implemented by *cluster.Node, which states the contracts.
type Node interface {
	State() *fsm.State
	History() *fsm.History
	Barrier(ctx context.Context) error
	Ready() error
}

// Monitor follows the holders of all Leases.
type Monitor struct {
	*Metrics
	node Node

	// Only Run uses the rest.
	log     *changeLog
	applied timeline
	quiet   time.Time // the revisions that the next read finds were applied after it
	phase   fsm.Phase // of a live migration, at the last read
}

// New returns a monitor that keeps its position and the lost labels in the node's data directory.
func New(node Node, dataDir string, logger hclog.Logger) *Monitor {
	return &Monitor{Metrics: newMetrics(node, newMonitored(filepath.Join(dataDir, lostFile))), node: node, log: newChangeLog(dataDir, logger)}
}

// Run reports changes until ctx ends. It first logs those that the node missed while it was down, but does not count them.
func (m *Monitor) Run(ctx context.Context) {
	m.log.load()
	m.monitored.load()
	defer m.log.flush()
	if !m.catchUp(ctx) {
		return
	}
	m.read(true, false, func(change) {})
	m.monitored.readClocks(m.node.State(), wallclock.Now())
	for upToDate, last := time.Now(), false; !last; {
		m.awaitWrite(ctx)
		last = ctx.Err() != nil
		late := time.Since(upToDate) > maxDelay
		if late && !m.catchUp(ctx) {
			return
		}
		ready := m.node.Ready() == nil
		if late || ready {
			upToDate = time.Now()
		}
		m.read(late, ready && !late, m.count)
	}
}

// catchUp waits until the node has applied all acknowledged writes. It returns false if ctx ends first.
func (m *Monitor) catchUp(ctx context.Context) bool {
	m.log.flush()
	for ctx.Err() == nil {
		if m.node.Barrier(ctx) == nil {
			return true
		}
		controllers.Pause(ctx, readInterval)
	}
	return false
}

func (m *Monitor) awaitWrite(ctx context.Context) {
	controllers.Pause(ctx, readInterval)
	if _, more, err := m.node.History().After(m.log.revision, 0); err == nil {
		select {
		case <-more:
			return
		default:
		}
		select {
		case <-more:
		case <-ctx.Done():
		case <-tick.Next(idleInterval):
		}
		m.quiet = time.Now()
	}
}

// read logs and counts the changes up to the node's current revision. If prompt, the node has applied them without delay.
func (m *Monitor) read(late, prompt bool, count func(change)) {
	quiet := m.quiet
	if m.quiet = time.Now(); !prompt {
		quiet = m.quiet
	}
	state, history := m.node.State(), m.node.History()
	seen := observation{late: late, now: wallclock.Now(), applied: &m.applied}
	m.applied.add(sample{state.Revision(), quiet, prompt})
	m.log.revision = min(m.log.revision, state.Revision()) // the saved position may be that of an earlier cluster
	for m.log.revision < state.Revision() {
		events, _, err := history.After(m.log.revision, int(min(state.Revision()-m.log.revision, 1000)))
		if err != nil {
			// While etcd stores the Leases, each update of the copy empties the history.
			m.log.skipTo(history.Oldest(), m.phase == fsm.Own)
		}
		for i := range events {
			if events[i].Object.Key.Resource == resource {
				m.follow(&events[i], seen, count)
			}
			m.log.revision = events[i].Revision
		}
	}
	m.phase = state.Move().Phase
	m.monitored.commit(state, seen.now, m.log.logger) // before the position, so that a crash loses nothing
	m.log.commit()
}

// follow allocates nothing for a renewal.
func (m *Monitor) follow(event *fsm.Event, seen observation, count func(change)) {
	w := writeOf(event)
	if c, changed := seen.changeOf(&w); changed {
		count(c)
		m.log.add(c)
	}
	if m.monitored.observe(&w, seen) {
		m.log.addLostLabel(event)
	}
}
