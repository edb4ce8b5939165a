package sim

import (
	"fmt"
	"io"
	"math/rand/v2"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/fsm"
)

// wrap puts sites around Raft's calls of the machine and the stores, and shows the oracle what passes.
func (n *trialNode) wrap(machine *fsm.Machine, parts *cluster.RaftParts) {
	parts.Machine = siteMachine{parts.Machine.(raft.BatchingFSM), machine, n}
	parts.Log, parts.Snapshots = siteLog{parts.Log, n}, siteSnapshots{parts.Snapshots, n}
	parts.Stable = &checkedVotes{StableStore: parts.Stable, node: n}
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
			m.node.check(m.node.oracle.durable(entry))
			m.node.check(m.node.oracle.applied(entry))
			if entry.Type == raft.LogConfiguration {
				m.node.check(m.node.trial.removedOnRequest())
			}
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
	defer func() {
		record := m.machine.State().Move()
		m.node.reachIf(record.Revision > 0, snapshotRestored(record.Phase))
	}()
	return m.BatchingFSM.Restore(from)
}

func (m siteMachine) compare() {
	if !m.node.dead() {
		index, hash := m.machine.Hash()
		m.node.progress.applied.Store(index)
		m.node.everApplied.Store(max(index, m.node.everApplied.Load()))
		m.node.check(m.node.oracle.agree(fact{what: "the state hash at entry", number: index}, hash))
		if m.node.trial.onChange.Load() != nil { // the operator is at work
			for _, member := range m.machine.Members() {
				m.node.oracle.first(memberRecord(member.Incarnation), true)
			}
		}
		if move := m.node.trial.move; move != nil {
			move.applied(m.machine.State().Move())
		}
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
		l.node.check(l.node.oracle.stored(entries))
		if first := entries[0]; !l.node.foreign && first.Index <= l.node.progress.applied.Load() && l.node.oracle.overruled(first) {
			l.node.trial.fail(fmt.Errorf("%s overwrote log entry %d, which it had already applied", l.node.id, first.Index)) // also after a rollback
		}
	}
	if onChange := l.node.trial.onChange.Load(); onChange != nil && !l.node.dead() &&
		slices.ContainsFunc(entries, func(e *raft.Log) bool { return e.Type == raft.LogConfiguration }) {
		(*onChange)(l.node)
	}
	l.node.unwritten <- entries
	return l.LogStore.StoreLogs(entries)
}

func (l siteLog) DeleteRange(from, to uint64) error {
	defer l.node.around("DeleteRange")()
	return l.LogStore.DeleteRange(from, to)
}

// checkedVotes checks that Raft reads no vote that it has not cast. Raft passes the term first, and then the candidate.
type checkedVotes struct {
	raft.StableStore
	node *trialNode
	term uint64 // only Raft's main goroutine uses it
}

const termKey, voteTermKey, voteCandidateKey = "CurrentTerm", "LastVoteTerm", "LastVoteCand"

func (v *checkedVotes) SetUint64(key []byte, value uint64) error {
	if string(key) == voteTermKey {
		v.term = value
	}
	err := v.StableStore.SetUint64(key, value)
	if string(key) == termKey { // Raft also stores it at its start
		v.node.progress.term.Store(value)
	}
	return err
}

func (v *checkedVotes) GetUint64(key []byte) (uint64, error) {
	value, err := v.StableStore.GetUint64(key)
	if string(key) == voteTermKey {
		v.term = value
	}
	return value, err
}

func (v *checkedVotes) Set(key, value []byte) error {
	if string(key) == voteCandidateKey {
		v.node.oracle.voted(v.node.id, string(value), v.term)
	}
	return v.StableStore.Set(key, value)
}

func (v *checkedVotes) Get(key []byte) ([]byte, error) {
	value, err := v.StableStore.Get(key)
	if string(key) == voteCandidateKey && len(value) > 0 && !v.node.oracle.voted(v.node.id, string(value), v.term) {
		v.node.check(fmt.Errorf("node has a stored vote for %s in term %d that it never cast", value, v.term))
	}
	return value, err
}

type siteSnapshots struct {
	raft.SnapshotStore
	node *trialNode
}

func (s siteSnapshots) Create(version raft.SnapshotVersion, index, term uint64, members raft.Configuration, membersIndex uint64,
	transport raft.Transport) (raft.SnapshotSink, error) {
	defer s.node.around("Create")()
	s.node.note("starts a snapshot up to", index, "term", term)
	s.node.check(s.node.oracle.snapshotTaken(index, membersIndex))
	sink, err := s.SnapshotStore.Create(version, index, term, members, membersIndex, transport)
	sleep(s.node.ctx, ms+s.node.trial.plan.Sync)
	if round := s.node.trial.round.Load(); round != nil {
		s.node.wait(*round, rand.N(s.node.trial.plan.Snapshot))
	}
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
