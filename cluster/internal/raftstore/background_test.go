package raftstore

import (
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// gatedLog ends each write with the next value of its channel.
type gatedLog struct {
	raft.LogStore
	gate chan error
}

func (l gatedLog) StoreLogs(entries []*raft.Log) error {
	if err := <-l.gate; err != nil {
		return err
	}
	return l.LogStore.StoreLogs(entries)
}

func TestOnlyALeadersCommandsAreUsedBeforeTheyAreDurable(t *testing.T) {
	store := func(kind raft.LogType) func(*BackgroundLog) error {
		return func(l *BackgroundLog) error { return l.StoreLog(&raft.Log{Index: 3, Type: kind}) }
	}
	get := func(l *BackgroundLog) error { return l.GetLog(2, new(raft.Log)) }
	for name, test := range map[string]struct {
		leads  bool
		call   func(*BackgroundLog) error
		writes int // that must end before the call returns; the first is that of entry 2
	}{
		"a leader reads":                   {true, get, 0},
		"an earlier entry is acknowledged": {true, func(l *BackgroundLog) error { return l.AwaitDurable(1, nil) }, 0},
		"the entry is acknowledged":        {true, func(l *BackgroundLog) error { return l.AwaitDurable(2, nil) }, 1},
		"a leader stores a command":        {true, store(raft.LogCommand), 1},
		"a leader stores a configuration":  {true, store(raft.LogConfiguration), 2},
		"a leader stores a no-op":          {true, store(raft.LogNoop), 2},
		"a former leader reads":            {false, get, 1},
		"a former leader compares":         {false, func(l *BackgroundLog) error { return PendingLog{l}.GetLog(2, new(raft.Log)) }, 0},
		"a former leader deletes":          {false, func(l *BackgroundLog) error { return l.DeleteRange(2, 2) }, 1},
		"a follower or sole voter stores":  {false, store(raft.LogCommand), 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			gate, leads := make(chan error), true
			defer close(gate)
			log := &BackgroundLog{LogStore: gatedLog{raft.NewInmemStore(), gate}, LeadsOthers: func() bool { return leads }}
			require.NoError(t, log.StoreLog(&raft.Log{Index: 2}))
			leads = test.leads
			var returned atomic.Bool
			go func() { returned.Store(assert.NoError(t, test.call(log), name)) }()
			for range test.writes {
				synctest.Wait()
				require.False(t, returned.Load(), name)
				gate <- nil
			}
			synctest.Wait()
			assert.True(t, returned.Load(), name)
		})
	}
}

func TestAFailedBackgroundWriteFailsAllThatFollows(t *testing.T) {
	gate := make(chan error)
	log := &BackgroundLog{LogStore: gatedLog{raft.NewInmemStore(), gate}, LeadsOthers: func() bool { return true }}
	require.NoError(t, log.StoreLog(&raft.Log{Index: 1}))
	gate <- syscall.EIO
	assert.ErrorIs(t, log.AwaitDurable(1, nil), syscall.EIO)
	assert.ErrorIs(t, log.StoreLog(&raft.Log{Index: 2}), syscall.EIO)
}

type lateWrite struct{ raft.LogStore }

func (l lateWrite) StoreLogs(entries []*raft.Log) error {
	time.Sleep(5 * time.Second)
	return l.LogStore.StoreLogs(entries)
}

func TestAnInstalledSnapshotReplacesAnEntryThatWasStillBeingWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		inner := raft.NewInmemStore()
		require.NoError(t, inner.StoreLog(&raft.Log{Index: 4, Term: 2}))
		stores, err := Options{}.Guard(lateWrite{inner}, inner, raft.NewInmemSnapshotStore(), "memory", nil, func(err error) { t.Error(err) })
		require.NoError(t, err)
		leads := true
		log := &BackgroundLog{LogStore: stores.Log, LeadsOthers: func() bool { return leads }}
		require.NoError(t, log.StoreLog(&raft.Log{Index: 5, Term: 2}))
		leads = false
		sink, err := log.Before(stores.Snapshots).Create(raft.SnapshotVersionMax, 5, 3, raft.Configuration{}, 1, nil)
		require.NoError(t, err)
		require.NoError(t, sink.Close())
		require.ErrorIs(t, log.GetLog(5, new(raft.Log)), raft.ErrLogNotFound, "entry 5 of term 2 stays below a snapshot that ends at 5 in term 3")
	})
}
