package segmentlog

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/leasehold/leasehold/cluster/durable"
)

// recoverLog verifies a log and leaves its files so that the library finds nothing to recover. A crash may interrupt any step.
func recoverLog(config Config) (*listStore, error) {
	l, err := decodeList(config.Dir, config.List)
	if err != nil {
		return nil, err
	}
	tail, err := verify(config.Dir, l)
	if err != nil {
		return nil, err
	}
	if len(l.Segments) == 0 {
		if err := errors.Join(os.MkdirAll(config.Dir, 0o700), durable.Share(config.Dir), durable.Name(config.Dir)); err != nil {
			return nil, err
		}
	} else if err := cutTornAppend(segmentPath(config.Dir, l.Segments[len(l.Segments)-1]), tail, config.Sync); err != nil {
		return nil, err
	}
	if err := removeUnlisted(config.Dir, l); err != nil {
		return nil, err
	}
	store := &listStore{dir: config.Dir, save: config.SaveList, watch: config.Watch}
	store.current.Store(l)
	if tail.indexStart > 0 {
		err = store.CommitState(withNextSegment(l.PersistentState, tail))
	}
	return store, err
}

// cutTornAppend overwrites what follows the last whole append with zeros; the library might later take it for frames.
// It also writes and syncs that append again. A process that was killed, or whose sync failed, may have left it in the
// page cache alone, and Raft acknowledges the entries that it finds.
func cutTornAppend(path string, c contents, sync func(*os.File) error) error {
	if c.used == 0 || c.synced == c.end && c.used == c.end+trailerBytes {
		return nil
	}
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	data := make([]byte, max(c.used, c.end)-c.lastAppend)
	if _, err := file.ReadAt(data[:c.end-c.lastAppend], int64(c.lastAppend)); err != nil {
		return err
	}
	if _, err := file.WriteAt(data, int64(c.lastAppend)); err != nil {
		return err
	}
	return (&appendFile{File: file, end: int64(c.end), sync: sync}).Sync()
}

// removeUnlisted removes segments that were created but not listed yet, or unlisted but not deleted yet.
func removeUnlisted(dir string, l *list) error {
	files, err := os.ReadDir(dir)
	for _, file := range files {
		listed := slices.ContainsFunc(l.Segments, func(info types.SegmentInfo) bool { return segment.FileName(info) == file.Name() })
		if !listed && filepath.Ext(file.Name()) == ".wal" {
			err = errors.Join(err, os.Remove(filepath.Join(dir, file.Name())))
		}
	}
	return err
}

// withNextSegment lists the last segment as sealed, and a new one after it. If a process ends after it has sealed the
// file and before it has changed the list, the library refuses all appends from then on.
func withNextSegment(state types.PersistentState, tail contents) types.PersistentState {
	segments := slices.Clone(state.Segments)
	full := &segments[len(segments)-1]
	next := full.BaseIndex + tail.entries
	full.SealTime, full.MaxIndex, full.IndexStart = time.Now(), next-1, uint64(tail.indexStart)
	return types.PersistentState{NextSegmentID: state.NextSegmentID + 1, Segments: append(segments, types.SegmentInfo{
		ID: state.NextSegmentID, BaseIndex: next, MinIndex: next, SizeLimit: full.SizeLimit, Codec: full.Codec, CreateTime: time.Now(),
	})}
}
