package segmentlog

import (
	"errors"
	"os"
	"sync"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
)

// Config says where a log is.
type Config struct {
	// Dir holds the segments. Open creates it.
	Dir string
	// List is what SaveList got last, nil for a new log.
	List []byte
	// SaveList replaces the list of segments, whole and durably.
	SaveList func(list []byte) error
	// Watch, unless nil, is called before a segment is created, which takes two syncs, and done after that.
	Watch func(operation string) (done func())
	// SegmentBytes is the room that each new segment takes on the disk at once.
	SegmentBytes int
	// Sync, unless nil, replaces the system call that makes an append durable. Only a simulator sets it.
	Sync   func(*os.File) error
	Logger hclog.Logger
}

// Log is a raft.LogStore. After an error other than raft.ErrLogNotFound it must be opened again.
type Log struct {
	wal  *wal.WAL
	list *listStore

	writing sync.Mutex // held by StoreLogs and DeleteRange
	// reading is held exclusively while entries are deleted: the library may close a file that a reader still uses.
	reading sync.RWMutex
}

// Open verifies all segments, finishes what a crash has interrupted, and opens the log.
func Open(config Config) (*Log, error) {
	list, err := recoverLog(config)
	if err != nil {
		return nil, err
	}
	w, err := wal.Open(config.Dir, wal.WithMetaStore(list), wal.WithSegmentFiler(newFiler(config.Dir, fileSystem{config.Sync})),
		wal.WithSegmentSize(config.SegmentBytes), wal.WithLogger(config.Logger))
	if err != nil {
		return nil, err
	}
	return &Log{wal: w, list: list}, nil
}

// FirstIndex implements raft.LogStore.
func (l *Log) FirstIndex() (uint64, error) { return l.wal.FirstIndex() }

// LastIndex implements raft.LogStore.
func (l *Log) LastIndex() (uint64, error) { return l.wal.LastIndex() }

// GetLog implements raft.LogStore.
func (l *Log) GetLog(index uint64, entry *raft.Log) error {
	l.reading.RLock()
	defer l.reading.RUnlock()
	first, err := l.wal.FirstIndex()
	if err != nil {
		return err
	}
	if index < first { // the library still returns deleted entries of its last segment
		return raft.ErrLogNotFound
	}
	return l.wal.GetLog(index, entry)
}

// StoreLog implements raft.LogStore.
func (l *Log) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs appends consecutive entries. Entries after a gap, which only an installed snapshot leaves, replace the whole log.
func (l *Log) StoreLogs(entries []*raft.Log) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	first, last, err := bounds(l)
	switch {
	case err != nil || len(entries) == 0:
		return err
	case last > 0 && entries[0].Index > last+1:
		if err := l.deleteRange(first, last); err != nil {
			return err
		}
	}
	if err := l.wal.StoreLogs(entries); err != nil {
		return errors.Join(l.list.failure(), err)
	}
	return nil
}

// DeleteRange deletes the first or the last entries, from and to included.
func (l *Log) DeleteRange(from, to uint64) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	return l.deleteRange(from, to)
}

func (l *Log) deleteRange(from, to uint64) error {
	l.reading.Lock()
	defer l.reading.Unlock()
	if last, err := l.wal.LastIndex(); err != nil || last == 0 {
		return err
	}
	return l.wal.DeleteRange(from, to)
}

// Close closes the files, and notes in the list where the log ends.
func (l *Log) Close() error {
	last, err := l.wal.LastIndex()
	if errors.Is(err, wal.ErrClosed) {
		return nil
	}
	if err := errors.Join(err, l.wal.Close()); err != nil {
		return err
	}
	_ = l.list.change(func(next *list) { next.Reached = last }) // on a full disk, the next start does without the note
	return nil
}

func bounds(log raft.LogStore) (first, last uint64, err error) {
	if first, err = log.FirstIndex(); err == nil {
		last, err = log.LastIndex()
	}
	return first, last, err
}
