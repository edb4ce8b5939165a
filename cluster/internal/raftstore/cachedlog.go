package raftstore

import (
	"sync"

	"github.com/hashicorp/raft"
)

// The newest entries stay in memory, since Raft reads each of them once for every follower and once to apply it.
const (
	cachedLogs  = 256
	cachedBytes = 4 << 20
)

// cachedLog is raft.LogCache with a bound on the bytes too: 256 entries can take 256 MiB.
type cachedLog struct {
	raft.LogStore
	most int // entries

	mu      sync.RWMutex // guards what follows
	entries []*raft.Log  // with consecutive indexes
	bytes   int
}

func (l *cachedLog) GetLog(index uint64, entry *raft.Log) error {
	l.mu.RLock()
	if len(l.entries) > 0 && index >= l.entries[0].Index && index-l.entries[0].Index < uint64(len(l.entries)) {
		*entry = *l.entries[index-l.entries[0].Index]
		l.mu.RUnlock()
		return nil
	}
	l.mu.RUnlock()
	return l.LogStore.GetLog(index, entry)
}

func (l *cachedLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

func (l *cachedLog) StoreLogs(entries []*raft.Log) error {
	if err := l.LogStore.StoreLogs(entries); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, entry := range entries {
		if n := len(l.entries); n > 0 && l.entries[n-1].Index+1 != entry.Index {
			l.entries, l.bytes = nil, 0
		}
		l.entries = append(l.entries, entry)
		l.bytes += len(entry.Data)
		for len(l.entries) > l.most || l.bytes > cachedBytes && len(l.entries) > 1 {
			l.bytes -= len(l.entries[0].Data)
			l.entries[0] = nil
			l.entries = l.entries[1:]
		}
	}
	return nil
}

// DeleteRange keeps the later entries in memory: a heartbeat reads them, and must not wait for the fsyncs of a compaction.
func (l *cachedLog) DeleteRange(first, last uint64) error {
	l.mu.Lock()
	for len(l.entries) > 0 && l.entries[0].Index <= last {
		l.bytes -= len(l.entries[0].Data)
		l.entries[0] = nil
		l.entries = l.entries[1:]
	}
	l.mu.Unlock()
	return l.LogStore.DeleteRange(first, last)
}

// IsMonotonic implements raft.MonotonicLogStore.
func (l *cachedLog) IsMonotonic() bool {
	store, ok := l.LogStore.(raft.MonotonicLogStore)
	return ok && store.IsMonotonic()
}
