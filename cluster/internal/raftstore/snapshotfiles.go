package raftstore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/durable"
)

// syncStep is how many bytes of a snapshot are written between two syncs. The library syncs once, at the end. The log's syncs would
// then wait behind hundreds of megabytes, on all nodes at the same time, and the leader would lose its quorum.
const syncStep = 4 << 20

// fileSnapshots makes the library's file store share a disk with the log: a snapshot is synced in steps, fails before it takes
// the log's reserve, and occupies no space after a failure.
type fileSnapshots struct {
	raft.SnapshotStore
	dir       string       // of all snapshots
	available func() int64 // bytes

	// changing has capacity 1, and is held while snapshots are published or removed. The simulator delays the holder, and its
	// clock would stop while a goroutine waits for a mutex.
	changing chan struct{}
}

func (s *fileSnapshots) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration,
	configurationIndex uint64, trans raft.Transport) (raft.SnapshotSink, error) {
	if err := s.checkSpace(0, 0); err != nil {
		return nil, err
	}
	sink, err := s.SnapshotStore.Create(version, index, term, configuration, configurationIndex, trans)
	if err != nil { // the library leaves its directory behind
		return nil, errors.Join(err, s.remove(func(name string) bool {
			return strings.HasPrefix(name, fmt.Sprintf("%d-%d-", term, index)) && strings.HasSuffix(name, unfinishedSnaps)
		}))
	}
	dir := filepath.Join(s.dir, sink.ID()+unfinishedSnaps)
	state, err := os.OpenFile(filepath.Join(dir, stateFile), os.O_WRONLY, 0)
	if err != nil {
		return nil, errors.Join(err, sink.Cancel(), os.RemoveAll(dir))
	}
	return &fileSink{SnapshotSink: sink, store: s, dir: dir, state: state}, nil
}

// checkSpace returns ENOSPC unless a snapshot of size bytes may grow by more. A small snapshot has to leave less than LogReserve, but
// always one segment: it completes quickly, and may be the only way to shorten the log.
func (s *fileSnapshots) checkSpace(size, more int64) error {
	available, reserve := s.available(), min(SegmentBytes+size+more, LogReserve)
	if available-more < reserve {
		return fmt.Errorf("%w: %d MiB are free, and a snapshot must leave %d MiB free for the Raft log", syscall.ENOSPC, available>>20, reserve>>20)
	}
	return nil
}

// removeBefore removes the complete snapshots that end before index.
func (s *fileSnapshots) removeBefore(index uint64) error {
	return s.remove(func(name string) bool {
		var term, last uint64
		_, err := fmt.Sscanf(name, "%d-%d-", &term, &last)
		return err == nil && last < index && !strings.HasSuffix(name, unfinishedSnaps)
	})
}

// remove renames each matching snapshot before it deletes it: after a crash, half a snapshot would look like corruption.
func (s *fileSnapshots) remove(matches func(name string) bool) error {
	s.changing <- struct{}{}
	defer func() { <-s.changing }()
	names, err := snapshotNames(filepath.Dir(s.dir))
	for _, name := range names {
		if !matches(name) {
			continue
		}
		path := filepath.Join(s.dir, name)
		if !strings.HasSuffix(name, unfinishedSnaps) {
			if err := errors.Join(os.Rename(path, path+unfinishedSnaps), durable.Dir(s.dir)); err != nil {
				return err
			}
			path += unfinishedSnaps
		}
		err = errors.Join(err, os.RemoveAll(path))
	}
	return err
}

// fileSink must be closed or cancelled exactly once; crashSink ensures that.
type fileSink struct {
	raft.SnapshotSink
	store        *fileSnapshots
	dir          string   // until the snapshot is published
	state        *os.File // the file that the library writes
	size, synced int64    // bytes
}

func (s *fileSink) Write(data []byte) (int, error) {
	if err := s.store.checkSpace(s.size, int64(len(data))); err != nil {
		return 0, err
	}
	n, err := s.SnapshotSink.Write(data)
	if s.size += int64(n); err != nil || s.size-s.synced < syncStep {
		return n, err
	}
	s.synced = s.size
	return n, s.state.Sync()
}

func (s *fileSink) Close() error {
	defer s.state.Close()
	s.store.changing <- struct{}{}
	defer func() { <-s.store.changing }()
	err := s.SnapshotSink.Close()
	if err == nil {
		return nil
	}
	if _, published := os.Stat(strings.TrimSuffix(s.dir, unfinishedSnaps)); errors.Is(published, os.ErrNotExist) {
		return errors.Join(err, s.discard())
	}
	return err
}

func (s *fileSink) Cancel() error {
	defer s.state.Close()
	err := s.discard()          // first, because the library would sync the data
	_ = s.SnapshotSink.Cancel() // repeats the error of a failed write
	return err
}

// discard frees the snapshot's space. Removing it is not enough: after an error the library keeps the file open.
func (s *fileSink) discard() error { return errors.Join(s.state.Truncate(0), os.RemoveAll(s.dir)) }
