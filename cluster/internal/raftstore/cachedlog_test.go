package raftstore

import (
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestCacheOfTheLogIsBoundedInBytesAndForgetsWhatIsReplaced(t *testing.T) {
	log, data := &cachedLog{LogStore: raft.NewInmemStore(), most: cachedLogs}, make([]byte, cachedBytes/4)
	for index := range uint64(20) {
		require.NoError(t, log.StoreLog(&raft.Log{Index: index + 1, Term: 1, Data: data}))
	}
	assert.Len(t, log.entries, 4)

	require.NoError(t, log.StoreLog(&raft.Log{Index: 19, Term: 2}))
	var entry raft.Log
	for index, term := range map[uint64]uint64{1: 1, 18: 1, 19: 2} {
		require.NoError(t, log.GetLog(index, &entry))
		assert.Equal(t, []uint64{index, term}, []uint64{entry.Index, entry.Term})
	}
	require.NoError(t, log.DeleteRange(19, 20))
	assert.ErrorIs(t, log.GetLog(19, &entry), raft.ErrLogNotFound)
}

func TestACompactionLeavesTheLaterEntriesInTheCache(t *testing.T) {
	log := &cachedLog{LogStore: raft.NewInmemStore(), most: cachedLogs}
	require.NoError(t, log.StoreLogs([]*raft.Log{{Index: 1}, {Index: 2}}))
	require.NoError(t, log.DeleteRange(1, 1))
	log.LogStore = raft.NewInmemStore()
	assert.ErrorIs(t, log.GetLog(1, new(raft.Log)), raft.ErrLogNotFound)
	assert.NoError(t, log.GetLog(2, new(raft.Log)))
}
