// Package snapshotter decides when a node takes a snapshot, and how much log it keeps for followers that lag. The node
// starts its one goroutine, Run.
package snapshotter

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/internal/raftnet"
	"github.com/leasehold/leasehold/cluster/internal/raftstore"
	"github.com/leasehold/leasehold/cluster/internal/vary"
)

// snapshotEvery is the pause between two looks at the size of the log.
const snapshotEvery = time.Second

// maxRetryTicks bounds the backoff after failed snapshots, in units of snapshotEvery.
const maxRetryTicks = 16

// Disk is the space that snapshots share with the log; see raftstore.Stores.
type Disk interface {
	Available() int64
	Covered() uint64
	Reclaim() error
}

// largeSnapshot is the size, in bytes, above which snapshots become rarer.
const largeSnapshot = 64 << 20

// Snapshotter takes a snapshot whenever a number of bytes of log has been applied. The library would count entries, of
// which one may hold one Lease renewal or thousands.
type Snapshotter struct {
	Store         raft.SnapshotStore
	Log           raft.LogStore
	Disk          Disk
	Logger        hclog.Logger
	Reload        func(change func(*raft.ReloadableConfig)) error
	SnapshotBytes int64 // of log between two snapshots
	TrailingBytes int64 // of log that stay after a snapshot
	Vary          vary.Func

	bytes   atomic.Int64  // applied since the last snapshot
	entries atomic.Int64  // that held them
	index   atomic.Uint64 // of the last snapshot
	size    atomic.Int64  // of the last snapshot, in bytes
	first   atomic.Uint64 // of the log, when index was written

	warned time.Time // of low disk space; only Run uses it
}

func (s *Snapshotter) count(log *raft.Log) {
	s.bytes.Add(int64(len(log.Data)))
	s.entries.Add(1)
}

// Run takes a snapshot whenever enough has been applied, until ctx ends. It retries a failed one with exponential backoff.
func (s *Snapshotter) Run(ctx context.Context, r *raft.Raft) {
	s.run(ctx, func() error { return s.take(ctx, r) })
}

func (s *Snapshotter) run(ctx context.Context, take func() error) {
	s.refresh()
	// Not package tick: the nodes count the same bytes, and would all take their snapshots at the same instant.
	ticker := time.NewTicker(vary.Constant(s.Vary, "snapshotEvery", snapshotEvery, snapshotEvery/30))
	defer ticker.Stop()
	backoff, wait := 0, 0 // ticks
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		if s.first.Load() == 0 || s.index.Load() < s.Disk.Covered() { // the log was empty, or the leader has sent a snapshot
			s.refresh()
		}
		bytes, entries := s.bytes.Load(), s.entries.Load()
		spacing := s.spacing()
		if s.lowOnSpace() && !s.reclaim() {
			// Snapshot while one still fits. Less than a segment of log would free nothing.
			spacing = min(spacing, max(spacing/8, raftstore.SegmentBytes))
		}
		if wait = max(wait-1, 0); wait > 0 || backoff == 0 && bytes < spacing {
			continue
		}
		if err := take(); err != nil {
			backoff = min(max(2*backoff, 1), maxRetryTicks)
			wait = backoff
			if ctx.Err() == nil {
				s.Logger.Warn("snapshot failed and will be retried; the log grows until one succeeds", "error", err)
			}
			continue
		}
		backoff = 0
		s.taken(bytes, entries)
		if s.lowOnSpace() {
			s.reclaim()
		}
	}
}

// lowOnSpace reports whether the next snapshot may soon not fit. It is at most about as large as the last one plus the log since.
func (s *Snapshotter) lowOnSpace() bool {
	return s.Disk.Available() < s.size.Load()+s.bytes.Load()+2*raftstore.LogReserve
}

// reclaim deletes redundant data and reports whether that freed enough space.
func (s *Snapshotter) reclaim() bool {
	err := s.Disk.Reclaim()
	s.refresh()
	if time.Since(s.warned) >= 10*time.Minute {
		s.warned = time.Now()
		s.Logger.Warn("disk space is low, so only the newest snapshot and the log after it are kept; free up space or enlarge the volume",
			"available", s.Disk.Available())
		if err != nil {
			s.Logger.Warn("old snapshots could not be removed", "error", err)
		}
	}
	return !s.lowOnSpace()
}

// spacing returns how many bytes of log come before the next snapshot. It grows with a large state, so that snapshots cost the same
// for each write whatever the state's size (Ongaro's dissertation, 5.1.2).
func (s *Snapshotter) spacing() int64 {
	if size := s.size.Load(); size > vary.Constant[int64](s.Vary, "largeSnapshot", largeSnapshot, 1<<10) {
		return max(s.SnapshotBytes, size)
	}
	return s.SnapshotBytes
}

// taken subtracts the bytes and entries that had been applied when the last snapshot was requested.
func (s *Snapshotter) taken(bytes, entries int64) {
	s.bytes.Add(-bytes)
	s.entries.Add(-entries)
}

func (s *Snapshotter) take(ctx context.Context, r *raft.Raft) error {
	trailing := s.trailing(s.TrailingBytes)
	if err := s.Reload(func(settings *raft.ReloadableConfig) { settings.TrailingLogs = trailing }); err != nil {
		return err
	}
	select {
	case err := <-raftnet.Done(r.Snapshot()):
		s.refresh()
		if errors.Is(err, raft.ErrNothingNewToSnapshot) {
			return nil
		}
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// refresh reads the values that Last and FirstIndex return. The stores must be open.
func (s *Snapshotter) refresh() {
	list, err := s.Store.List()
	if err == nil && len(list) > 0 {
		s.index.Store(list[0].Index)
		s.size.Store(list[0].Size)
	}
	if first, err := s.Log.FirstIndex(); err == nil {
		s.first.Store(first)
	}
}

// Last returns the index of the newest snapshot known.
func (s *Snapshotter) Last() uint64 { return s.index.Load() }

// FirstIndex returns where the log began after that snapshot: a follower that lacks an earlier entry needs a snapshot.
func (s *Snapshotter) FirstIndex() uint64 { return s.first.Load() }
