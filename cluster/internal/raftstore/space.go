package raftstore

import (
	"errors"
	"math"
	"path/filepath"
	"syscall"

	"github.com/hashicorp/go-hclog"

	"github.com/leasehold/leasehold/cluster/durable"
)

// LogReserve is how many bytes of the disk a snapshot leaves free for the log.
const LogReserve = 4 * SegmentBytes

// unknownSpace stands for the free space of a disk that cannot be measured.
const unknownSpace = math.MaxInt64

// OutOfSpace reports whether err was caused by a full disk or file system quota.
func OutOfSpace(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// Available returns the free disk space in bytes, or math.MaxInt64 if it is unknown.
func (s *Stores) Available() int64 {
	if s.files == nil {
		return unknownSpace
	}
	return s.files.available()
}

// Reclaim deletes what the newest snapshot makes redundant: older snapshots, and the log before its last entry. A follower that
// lacks these entries then needs the snapshot. The last entry stays, because Raft may not have recorded the snapshot yet.
func (s *Stores) Reclaim() (err error) {
	covered := s.Covered()
	if s.files != nil {
		err = s.files.removeBefore(covered)
	}
	first, _ := s.log.FirstIndex() // the log's errors are fatal
	last, _ := s.log.LastIndex()
	if first == 0 || first >= covered || last < covered { // align deletes a log that ends before the snapshot
		return err
	}
	return errors.Join(err, s.log.DeleteRange(first, covered-1))
}

// ReclaimDirectory is Reclaim for a locked directory whose stores are closed. It also removes the leftovers of a crash. It keeps
// older data unless the newest snapshot is intact.
func ReclaimDirectory(dir string) error {
	if err := removeUnfinishedSnapshots(dir); err != nil || !durable.Exists(filepath.Join(dir, BoltFile)) {
		return err
	}
	var result error
	done := make(chan struct{})
	go func() { // a store error terminates this goroutine
		defer close(done)
		result = reclaimDirectory(dir, func(err error) { result = err })
	}()
	<-done
	return result
}

func reclaimDirectory(dir string, fatal func(error)) error {
	s, err := OpenUnmigrated(dir, fatal, hclog.NewNullLogger())
	if err != nil {
		return err
	}
	defer s.Close()
	listed, err := s.Snapshots.List()
	if err != nil || len(listed) == 0 {
		return err
	}
	_, state, err := s.Snapshots.Open(listed[0].ID) // verifies the checksum
	if err != nil {
		return err
	}
	return errors.Join(state.Close(), s.Reclaim())
}
