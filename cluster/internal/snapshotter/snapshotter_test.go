package snapshotter

import (
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/fsm"
)

func TestTrailingEntriesAreCountedByTheSizeOfLateOnes(t *testing.T) {
	s := &Snapshotter{}
	machine := counted{Machine: fsm.New(fsm.Options{}), snapshots: s}
	apply := func(entries, size int) {
		for range entries {
			machine.snapshots.count(&raft.Log{Data: make([]byte, size)})
		}
	}
	require.EqualValues(t, minTrailing, s.trailing(1<<20))
	apply(10_000, 1<<10)
	require.EqualValues(t, 1<<10, s.trailing(1<<20))
	s.taken(s.bytes.Load(), s.entries.Load())
	apply(20, 1<<18)
	assert.EqualValues(t, minTrailing, s.trailing(1<<20), "large entries: few stay, whatever came before")
	s.taken(s.bytes.Load(), s.entries.Load())
	apply(1000, 1<<8)
	assert.EqualValues(t, 1<<12, s.trailing(1<<20), "small ones: many stay")
}

func TestLargeSnapshotsAreTheirOwnSizeApart(t *testing.T) {
	s := &Snapshotter{Store: raft.NewInmemSnapshotStore(), Log: raft.NewInmemStore(), SnapshotBytes: 1 << 10}
	for size, want := range map[int]int64{1 << 20: 1 << 10, largeSnapshot + 1: largeSnapshot + 1} {
		sink, err := s.Store.Create(1, 1, 1, raft.Configuration{}, 1, nil)
		require.NoError(t, err)
		_, err = sink.Write(make([]byte, size))
		require.NoError(t, err)
		s.refresh()
		assert.Equal(t, want, s.spacing())
	}
}
