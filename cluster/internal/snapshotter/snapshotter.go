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
	"github.com/leasehold/leasehold/cluster/internal/vary"
)

// snapshotEvery is the pause between two looks at the size of the log.
const snapshotEvery = time.Second

// largeSnapshot is the size, in bytes, above which snapshots become rarer.
const largeSnapshot = 64 << 20

// Snapshotter takes a snapshot whenever a number of bytes of log has been applied. The library would count entries, of
// which one may hold one Lease renewal or thousands.
type Snapshotter struct {
	Store         raft.SnapshotStore
	Log           raft.LogStore
	Logger        hclog.Logger
	SnapshotBytes int64 // of log between two snapshots
	TrailingBytes int64 // of log that stay after a snapshot
	Vary          vary.Func

	bytes   atomic.Int64  // applied since the last snapshot
	entries atomic.Int64  // that held them
	index   atomic.Uint64 // of the last snapshot
	size    atomic.Int64  // of the last snapshot, in bytes
	first   atomic.Uint64 // of the log, when index was written
}

func (s *Snapshotter) count(log *raft.Log) {
	s.bytes.Add(int64(len(log.Data)))
	s.entries.Add(1)
}

// Run takes a snapshot whenever enough has been applied, until ctx ends.
func (s *Snapshotter) Run(ctx context.Context, r *raft.Raft) {
	s.refresh()
	ticker := time.NewTicker(vary.Constant(s.Vary, "snapshotEvery", snapshotEvery, snapshotEvery/30))
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		if s.first.Load() == 0 { // the log was empty when last looked at
			s.refresh()
		}
		bytes, entries := s.bytes.Load(), s.entries.Load()
		if bytes < s.spacing() {
			continue
		}
		if err := s.take(ctx, r); err != nil {
			s.Logger.Warn("snapshot was not taken", "error", err)
			continue
		}
		s.taken(bytes, entries)
	}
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
	reload := r.ReloadableConfig()
	reload.TrailingLogs = s.trailing(s.TrailingBytes)
	if err := r.ReloadConfig(reload); err != nil {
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
