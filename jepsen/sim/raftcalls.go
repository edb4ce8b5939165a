package sim

import (
	"io"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/fsm"
)

// wrap puts sites around Raft's calls of the machine and the stores, and shows the oracle what passes.
func (n *trialNode) wrap(machine *fsm.Machine, applying raft.FSM, log raft.LogStore, snapshots raft.SnapshotStore) (raft.FSM, raft.LogStore, raft.SnapshotStore) {
	return siteMachine{applying.(raft.BatchingFSM), machine, n}, siteLog{log, n}, siteSnapshots{snapshots, n}
}

type siteMachine struct {
	raft.BatchingFSM
	machine *fsm.Machine
	node    *trialNode
}

func (m siteMachine) ApplyBatch(entries []*raft.Log) []any {
	defer m.node.around("Apply")()
	defer m.compare()
	for _, entry := range entries {
		if !m.node.dead() {
			m.node.reachByApply(entry)
			m.node.check(m.node.trial.oracle.applied(entry))
		}
	}
	return m.BatchingFSM.ApplyBatch(entries)
}

func (m siteMachine) Snapshot() (raft.FSMSnapshot, error) {
	defer m.node.around("Snapshot")()
	return m.BatchingFSM.Snapshot()
}

func (m siteMachine) Restore(from io.ReadCloser) error {
	defer m.node.around("Restore")()
	defer m.compare()
	return m.BatchingFSM.Restore(from)
}

func (m siteMachine) compare() {
	if !m.node.dead() {
		index, hash := m.machine.Hash()
		m.node.progress.applied.Store(index)
		m.node.check(m.node.trial.oracle.agree(fact{what: "the state's hash at entry", number: index}, hash))
	}
}

type siteLog struct {
	raft.LogStore
	node *trialNode
}

func (l siteLog) GetLog(index uint64, entry *raft.Log) error {
	defer l.node.around("GetLog")()
	err := l.LogStore.GetLog(index, entry)
	l.node.reachByRead(index, entry, err)
	return err
}

func (l siteLog) StoreLogs(entries []*raft.Log) error {
	defer l.node.around("StoreLogs")()
	last := entries[len(entries)-1]
	l.node.note("stores", entries[0].Index, "to", last.Index, "term", last.Term)
	l.node.reachByStore(entries)
	if !l.node.dead() {
		l.node.check(l.node.trial.oracle.stored(entries))
	}
	return l.LogStore.StoreLogs(entries)
}

func (l siteLog) DeleteRange(from, to uint64) error {
	defer l.node.around("DeleteRange")()
	return l.LogStore.DeleteRange(from, to)
}

type siteSnapshots struct {
	raft.SnapshotStore
	node *trialNode
}

func (s siteSnapshots) Create(version raft.SnapshotVersion, index, term uint64, members raft.Configuration, membersIndex uint64,
	transport raft.Transport) (raft.SnapshotSink, error) {
	defer s.node.around("Create")()
	s.node.note("begins a snapshot up to", index, "term", term)
	s.node.check(s.node.trial.oracle.snapshotTaken(index, membersIndex))
	sink, err := s.SnapshotStore.Create(version, index, term, members, membersIndex, transport)
	sleep(s.node.ctx, ms+s.node.trial.plan.Sync)
	return &siteSink{SnapshotSink: sink, node: s.node, index: index}, err
}

func (s siteSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	defer s.node.around("Open")()
	return s.SnapshotStore.Open(id)
}

type siteSink struct {
	raft.SnapshotSink
	node   *trialNode
	index  uint64
	closed bool // both the machine and Raft close a node's own snapshot
}

func (s *siteSink) Close() error {
	defer s.node.around("Close")()
	if !s.closed {
		s.closed = true
		s.node.trial.count(countSnapshots)
		s.node.reachBySnapshot(s.index)
	}
	return s.SnapshotSink.Close()
}
