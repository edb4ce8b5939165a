package snapshotter

import (
	"io"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/seeded"
)

// Counting returns the machine for Raft. It counts the bytes and entries that it applies.
func (s *Snapshotter) Counting(machine *fsm.Machine) raft.FSM {
	return counted{machine, s, make(chan struct{}, 1)}
}

type counted struct {
	*fsm.Machine
	snapshots *Snapshotter
	finishing chan struct{} // capacity 1: held from the end of a snapshot's Persist until its Release
}

var (
	_ raft.BatchingFSM        = counted{}
	_ raft.ConfigurationStore = counted{}
)

func (c counted) Apply(log *raft.Log) any {
	c.snapshots.count(log)
	return c.Machine.Apply(log)
}

func (c counted) ApplyBatch(logs []*raft.Log) []any {
	for _, log := range logs {
		c.snapshots.count(log)
	}
	if seeded.AppliedIndex {
		time.Sleep(5 * time.Millisecond) // otherwise the machine is only microseconds behind Raft
	}
	return c.Machine.ApplyBatch(logs)
}

func (c counted) Snapshot() (raft.FSMSnapshot, error) {
	snapshot, err := c.Machine.Snapshot()
	if err != nil {
		return nil, err
	}
	return &ownSnapshot{FSMSnapshot: snapshot, finishing: c.finishing}, nil
}

// Restore waits for a snapshot of this node that is about to finish. Raft takes the snapshot that finishes last for the
// newest. If that were the older one, this node as leader would lack the term of the entry before its log, and send its
// snapshot for ever.
//
// A snapshot that gets there later fails: Raft closes its sink once more, and the store then lists the leader's snapshot
// (see raftstore.alignedSink).
func (c counted) Restore(from io.ReadCloser) error {
	c.finishing <- struct{}{}
	<-c.finishing
	return c.Machine.Restore(from)
}

// ownSnapshot holds finishing while Raft records it. Raft needs no other goroutine for that (snapshot.go, takeSnapshot).
type ownSnapshot struct {
	raft.FSMSnapshot
	finishing chan struct{}
	holds     bool
}

func (s *ownSnapshot) Persist(sink raft.SnapshotSink) error {
	if err := s.FSMSnapshot.Persist(sink); err != nil {
		return err
	}
	s.finishing <- struct{}{}
	s.holds = true
	return nil
}

func (s *ownSnapshot) Release() {
	if s.holds {
		<-s.finishing
	}
	s.FSMSnapshot.Release()
}
