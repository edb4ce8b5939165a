package raftstore

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/internal/segmentlog"
	"github.com/leasehold/leasehold/cluster/internal/vary"
)

// SegmentBytes is the room that the log takes on the disk at a time.
const SegmentBytes = 4 << 20

// hasSegments reports whether the log is in segments, and not in the bolt file as older versions keep it.
func hasSegments(stable raft.StableStore) bool {
	_, err := stable.Get([]byte(keySegments))
	return !NotFound(err)
}

// openSegments opens the segments of a data directory, whose list is in stable.
func (o Options) openSegments(dir string, stable raft.StableStore, logger hclog.Logger) (*segmentlog.Log, error) {
	list, err := stable.Get([]byte(keySegments))
	if err != nil && !NotFound(err) {
		return nil, err
	}
	return segmentlog.Open(segmentlog.Config{
		Dir: filepath.Join(dir, SegmentDir), Logger: logger.Named("log"),
		SegmentBytes: vary.Constant(o.Vary, "SegmentBytes", SegmentBytes, 1<<10), Sync: o.SyncSegment, Watch: o.WatchStep,
		List: list, SaveList: func(list []byte) error { return stable.Set([]byte(keySegments), list) },
	})
}

// verifySegments checks every append, and that the log goes on from the snapshot without a gap.
func verifySegments(dir string, list []byte, snapshot *raft.SnapshotMeta) error {
	path, needed := filepath.Join(dir, SegmentDir), uint64(1)
	if snapshot != nil {
		needed = snapshot.Index + 1
	}
	first, err := segmentlog.Verify(path, list)
	if _, damaged := errors.AsType[*segmentlog.DamageError](err); damaged {
		return Damaged(err)
	}
	if first > needed {
		return fmt.Errorf("%s: entry %d: %w", path, needed, Damaged(raft.ErrLogNotFound))
	}
	return err
}
