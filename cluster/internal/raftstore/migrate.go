package raftstore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	boltdb "github.com/hashicorp/raft-boltdb/v2"
)

// migrationBatch is how many bytes of entries a migration appends with one sync.
const migrationBatch = 1 << 20

// migrate moves the log from a verified bolt file into segments. It closes that file, and returns its successor.
//
// The one step that counts is the rename of the new bolt file. A crash before it leaves the old file whole, for any
// version, and segments that nothing lists. After it, older versions refuse the directory: the new file has one entry,
// without a checksum. With no entry, they would vote as if their log were empty.
func (o Options) migrate(dir string, old *boltdb.BoltStore, logger hclog.Logger) (*boltdb.BoltStore, error) {
	defer old.Close() // its lock keeps older versions out until the rename
	path := filepath.Join(dir, BoltFile)
	values, err := verifyPages(path)
	if err != nil {
		return nil, err
	}
	copied := 0
	err = createBolt(path, func(next *boltdb.BoltStore) (err error) {
		for key, value := range values {
			if err := next.Set([]byte(key), value); err != nil {
				return err
			}
		}
		if copied, err = o.copyLog(dir, old, checkedStable{next}, logger); err != nil {
			return errors.Join(err, os.RemoveAll(filepath.Join(dir, SegmentDir))) // the disk may be full
		}
		return next.StoreLog(&raft.Log{Index: 1, Data: []byte("a later version has moved the log to the directory " + SegmentDir)})
	})
	if err != nil {
		return nil, fmt.Errorf("failed to convert the Raft log in %s to segment files: %w", path, err)
	}
	if copied > 0 {
		logger.Info("migrated the log to segments, the new Raft log format; older versions can no longer open this data directory", "entries", copied)
	}
	return open(path)
}

// copyLog copies the entries, with their checksums, to new segments that it lists in stable.
func (o Options) copyLog(dir string, from raft.LogStore, stable raft.StableStore, logger hclog.Logger) (copied int, err error) {
	to, err := o.openSegments(dir, stable, logger)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, to.Close()) }()
	first, err := from.FirstIndex()
	if err != nil {
		return 0, err
	}
	last, err := from.LastIndex()
	if err != nil {
		return 0, err
	}
	var batch []*raft.Log
	for index, size := first, 0; index <= last; index++ {
		entry := &raft.Log{}
		err := from.GetLog(index, entry)
		gap := errors.Is(err, raft.ErrLogNotFound) // a snapshot covers it, and all entries before it
		if err != nil && !gap {
			return copied, err
		}
		if !gap {
			batch, size, copied = append(batch, entry), size+len(entry.Data), copied+1
		}
		if gap || size >= migrationBatch || index == last {
			if err := to.StoreLogs(batch); err != nil {
				return copied, err
			}
			batch, size = nil, 0
		}
	}
	return copied, nil
}
