package raftstore

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"runtime"
	"slices"
	"sync"

	"github.com/hashicorp/raft"
)

// crashOnly ends the process at the first store error. After a failed write memory and disk may disagree: a store may have
// written an entry that raft does not count, and raft goes on without it, or panics later somewhere else. If the
// process ends at once, the entry is an ordinary uncommitted tail at the next start.
type crashOnly struct {
	path  string
	watch func(operation string) (done func())
	fatal func(error)
}

// call runs one store operation under the watchdog and returns its error, unless check ends the process for it.
func (c crashOnly) call(operation string, f func() error) error {
	done := c.watch(operation + " in " + c.path)
	err := f()
	done()
	return c.check(operation, err)
}

// check returns err if it is nil or says that an entry or a key does not exist. It ends the process at any other error.
func (c crashOnly) check(operation string, err error) error {
	if err == nil || errors.Is(err, raft.ErrLogNotFound) || NotFound(err) {
		return err
	}
	c.fatal(fmt.Errorf("%s in %s: %w", operation, c.path, err))
	// Where fatal returns (a test that records it), this goroutine still must not go on.
	runtime.Goexit()
	return err
}

// closingLog keeps late reads away from closed files, where they would be fatal. Raft's Shutdown does not wait for the goroutine that
// reads a leader's oldest entry every 10 s (log.go, emitLogStoreMetrics).
type closingLog struct {
	raft.LogStore

	mu     sync.RWMutex // held during each read
	closed bool
}

// stopReads waits for the calls of FirstIndex and GetLog that are under way. Later ones return raft.ErrLogNotFound.
func (l *closingLog) stopReads() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
}

func (l *closingLog) FirstIndex() (uint64, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if l.closed {
		return 0, raft.ErrLogNotFound
	}
	return l.LogStore.FirstIndex()
}

func (l *closingLog) GetLog(index uint64, log *raft.Log) error {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if l.closed {
		return raft.ErrLogNotFound
	}
	return l.LogStore.GetLog(index, log)
}

type crashLog struct {
	inner raft.LogStore
	crash crashOnly
}

func (s crashLog) FirstIndex() (index uint64, err error) {
	err = s.crash.call("read first log index", func() error { index, err = s.inner.FirstIndex(); return err })
	return index, err
}

func (s crashLog) LastIndex() (index uint64, err error) {
	err = s.crash.call("read last log index", func() error { index, err = s.inner.LastIndex(); return err })
	return index, err
}

func (s crashLog) GetLog(index uint64, log *raft.Log) error {
	return s.crash.call("read log entry", func() error { return s.inner.GetLog(index, log) })
}

func (s crashLog) StoreLog(log *raft.Log) error {
	return s.crash.call("write log entry", func() error { return s.inner.StoreLog(log) })
}

func (s crashLog) StoreLogs(logs []*raft.Log) error {
	return s.crash.call("write log entries", func() error { return s.inner.StoreLogs(logs) })
}

func (s crashLog) DeleteRange(first, last uint64) error {
	return s.crash.call("delete log entries", func() error { return s.inner.DeleteRange(first, last) })
}

type crashStable struct {
	inner raft.StableStore
	crash crashOnly
}

func (s crashStable) Set(key, value []byte) error {
	return s.crash.call("write "+string(key), func() error { return s.inner.Set(key, value) })
}

func (s crashStable) Get(key []byte) (value []byte, err error) {
	err = s.crash.call("read "+string(key), func() error { value, err = s.inner.Get(key); return err })
	return value, err
}

func (s crashStable) SetUint64(key []byte, value uint64) error {
	return s.crash.call("write "+string(key), func() error { return s.inner.SetUint64(key, value) })
}

func (s crashStable) GetUint64(key []byte) (value uint64, err error) {
	err = s.crash.call("read "+string(key), func() error { value, err = s.inner.GetUint64(key); return err })
	return value, err
}

// crashSnapshots runs without the watchdog. A large snapshot may take longer to sync than a log entry, and the main
// loop of a leader does not wait for that.
//
// Failing to write a snapshot is not fatal: the log and the previous snapshot are untouched, and the snapshotter or the leader retries.
type crashSnapshots struct {
	inner raft.SnapshotStore
	crash crashOnly
	done  func(error) // see Stores.SnapshotDone
}

func (s crashSnapshots) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration,
	configurationIndex uint64, trans raft.Transport) (raft.SnapshotSink, error) {
	sink, err := s.inner.Create(version, index, term, configuration, configurationIndex, trans)
	if err != nil {
		return nil, s.failed("create snapshot", err)
	}
	return &crashSink{SnapshotSink: sink, store: s}, nil
}

func (s crashSnapshots) failed(operation string, err error) error {
	err = fmt.Errorf("%s in %s: %w", operation, s.crash.path, err)
	s.done(err)
	return err
}

func (s crashSnapshots) List() ([]*raft.SnapshotMeta, error) {
	listed, err := s.inner.List()
	return listed, s.crash.check("list snapshots", err)
}

// Open returns an error if the snapshot does not exist, and does not end the process: the snapshot may have been
// replaced since it was listed.
func (s crashSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, data, err := s.inner.Open(id)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, err
	}
	if err != nil {
		err = Damaged(err)
	}
	if err := s.crash.check("open snapshot "+id, err); err != nil {
		return nil, nil, err
	}
	return meta, crashReader{data, id, s.crash}, nil
}

// crashSink cancels its snapshot at the first error. Raft and the state machine both close or cancel it; only the first call counts.
type crashSink struct {
	raft.SnapshotSink
	store crashSnapshots
	ended bool
	err   error // why the snapshot was not stored
}

func (s *crashSink) Write(p []byte) (int, error) {
	if s.err != nil {
		return 0, s.err
	}
	n, err := s.SnapshotSink.Write(p)
	if err != nil {
		s.err = s.store.failed("write snapshot "+s.ID(), errors.Join(err, s.Cancel()))
	}
	return n, s.err
}

func (s *crashSink) Close() error {
	if s.ended {
		return s.err
	}
	s.ended = true
	err := s.SnapshotSink.Close()
	if err == nil {
		s.store.done(nil)
		return nil
	}
	listed, _ := s.store.List() // its errors are fatal
	if slices.ContainsFunc(listed, func(meta *raft.SnapshotMeta) bool { return meta.ID == s.ID() }) {
		// Too late to cancel: the store lists a snapshot that Raft does not know and that may not be durable.
		return s.store.crash.check("finish snapshot "+s.ID(), err)
	}
	s.err = s.store.failed("finish snapshot "+s.ID(), err)
	return s.err
}

func (s *crashSink) Cancel() error {
	if s.ended {
		return nil
	}
	s.ended, s.err = true, errors.New("the snapshot was cancelled")
	return s.SnapshotSink.Cancel()
}

type crashReader struct {
	io.ReadCloser
	id    string
	crash crashOnly
}

func (r crashReader) Read(p []byte) (int, error) {
	n, err := r.ReadCloser.Read(p)
	if err == io.EOF {
		return n, err
	}
	return n, r.crash.check("read snapshot "+r.id, err)
}
