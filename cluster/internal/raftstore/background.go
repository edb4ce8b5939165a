package raftstore

import (
	"errors"
	"slices"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

var errNotWritten = errors.New("the Raft log entries were not written to the local disk")

// BackgroundLog lets a leader write its own disk while it sends entries to the followers (Ongaro's thesis, 10.2.1). The
// library sends only after StoreLogs has returned, and counts the leader towards the quorum from then on.
//
// So StoreLogs returns before the write, and the transport holds each follower's acknowledgement back until
// AwaitDurable returns. With two voters or more every quorum has a follower, so a committed entry is on the disk of
// each node that was counted. Every other use of the log waits for the write first: a former leader must not
// acknowledge entries that it has in memory alone.
type BackgroundLog struct {
	raft.LogStore
	// LeadsOthers reports whether this node leads, and needs another voter for a quorum.
	LeadsOthers func() bool

	last atomic.Pointer[backgroundWrite] // nil unless a write is under way or has failed; only Raft's main loop starts one
}

type backgroundWrite struct {
	entries []*raft.Log
	done    chan struct{} // closed once err is final
	err     error
}

// StoreLog implements raft.LogStore.
func (l *BackgroundLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs writes a leader's commands in the background, and all other entries before it returns.
func (l *BackgroundLog) StoreLogs(entries []*raft.Log) error {
	if err := l.Flush(); err != nil {
		return err
	}
	if len(entries) == 0 || !l.LeadsOthers() || slices.ContainsFunc(entries, func(e *raft.Log) bool { return e.Type != raft.LogCommand }) {
		return l.LogStore.StoreLogs(entries)
	}
	write := &backgroundWrite{entries: entries, done: make(chan struct{}), err: errNotWritten}
	l.last.Store(write)
	go func() {
		defer close(write.done) // a store that fails may end this goroutine
		if write.err = l.LogStore.StoreLogs(entries); write.err == nil {
			l.last.Store(nil)
		}
	}()
	return nil
}

// GetLog returns an entry that is still being written only while this node leads.
func (l *BackgroundLog) GetLog(index uint64, entry *raft.Log) error {
	if write := l.last.Load(); write != nil && index >= write.entries[0].Index {
		if i := index - write.entries[0].Index; i < uint64(len(write.entries)) && l.LeadsOthers() {
			*entry = *write.entries[i]
			return nil
		}
		if err := l.Flush(); err != nil {
			return err
		}
	}
	return l.LogStore.GetLog(index, entry)
}

// PendingLog reads a BackgroundLog without waiting for its write, which may hang. It is for comparisons, and not for Raft.
type PendingLog struct{ *BackgroundLog }

// GetLog also returns an entry that is still being written.
func (l PendingLog) GetLog(index uint64, entry *raft.Log) error {
	if write := l.last.Load(); write != nil && index >= write.entries[0].Index {
		if i := index - write.entries[0].Index; i < uint64(len(write.entries)) {
			*entry = *write.entries[i]
			return nil
		}
		return raft.ErrLogNotFound
	}
	return l.LogStore.GetLog(index, entry)
}

// LastIndex implements raft.LogStore.
func (l *BackgroundLog) LastIndex() (uint64, error) {
	if err := l.Flush(); err != nil {
		return 0, err
	}
	return l.LogStore.LastIndex()
}

// DeleteRange implements raft.LogStore.
func (l *BackgroundLog) DeleteRange(first, last uint64) error {
	if err := l.Flush(); err != nil {
		return err
	}
	return l.LogStore.DeleteRange(first, last)
}

// AwaitDurable returns nil once the entries up to index are on this node's disk, and an error if cancel is closed first.
func (l *BackgroundLog) AwaitDurable(index uint64, cancel <-chan struct{}) error {
	write := l.last.Load()
	if write == nil || index < write.entries[0].Index {
		return nil
	}
	select {
	case <-write.done:
		return write.err
	case <-cancel:
		return errNotWritten
	}
}

// Flush returns nil once all entries are on this node's disk.
func (l *BackgroundLog) Flush() error { return l.AwaitDurable(^uint64(0), nil) }

// Before returns a store that begins a snapshot only once the log is written. The log follows an installed snapshot below
// this layer (see alignedSnapshots), and a former leader's entry that arrived after that would stay.
func (l *BackgroundLog) Before(snapshots raft.SnapshotStore) raft.SnapshotStore {
	return flushedSnapshots{snapshots, l}
}

type flushedSnapshots struct {
	raft.SnapshotStore
	log *BackgroundLog
}

func (s flushedSnapshots) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration,
	configurationIndex uint64, trans raft.Transport) (raft.SnapshotSink, error) {
	if err := s.log.Flush(); err != nil {
		return nil, err
	}
	return s.SnapshotStore.Create(version, index, term, configuration, configurationIndex, trans)
}
