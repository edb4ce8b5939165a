package raftstore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	boltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/leasehold/leasehold/cluster/durable"
)

// LockTimeout is how long to wait for another process to unlock the file: a restart may overlap with the end of the
// former process.
const LockTimeout = 3 * time.Second

// unfinishedBolt is the suffix of a bolt file that is being created. A crash while bolt creates a file may leave it
// incomplete. So createBolt renames the file when it is complete, and a file with this suffix may be deleted.
const unfinishedBolt = ".new"

// neverThere returns an error if the bolt file at path, which is missing, has existed before. A single node would otherwise
// begin anew, without what it had acknowledged.
func neverThere(path string, snapshot *raft.SnapshotMeta) error {
	switch {
	case snapshot != nil:
		return fmt.Errorf("%s is missing although there are snapshots: %w", path, ErrDamaged)
	case durable.Exists(path + boltSum):
		return fmt.Errorf("%s is missing although its checksum file exists: %w", path, ErrDamaged)
	case durable.Exists(filepath.Join(filepath.Dir(path), SegmentDir)):
		return fmt.Errorf("%s is missing although log segments exist: %w", path, ErrDamaged)
	}
	return nil
}

// openBolt opens the file that holds term and vote. It creates the file unless there are signs that one has
// existed. snapshot is the newest snapshot, nil if there is none.
func openBolt(path string, snapshot *raft.SnapshotMeta, logger hclog.Logger) (*boltdb.BoltStore, error) {
	_, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if err := neverThere(path, snapshot); err != nil {
			return nil, err
		}
		if err := createBolt(path, nil); err != nil {
			return nil, fmt.Errorf("create %s: %w", path, err)
		}
	case err != nil:
		return nil, err
	}
	started := time.Now()
	if err := verifyBolt(path, snapshot); err != nil {
		return nil, err
	}
	logger.Debug("verified", "file", path, "took", time.Since(started))
	if err := unseal(path); err != nil {
		return nil, err
	}
	return open(path)
}

// createBolt puts a new file at path, after fill, which may be nil, has written to it.
func createBolt(path string, fill func(*boltdb.BoltStore) error) error {
	unfinished := path + unfinishedBolt
	if err := os.RemoveAll(unfinished); err != nil {
		return err
	}
	store, err := open(unfinished)
	if err != nil {
		return err
	}
	if fill != nil {
		err = fill(store)
	}
	if err := errors.Join(err, store.Sync(), store.Close(), durable.Share(unfinished)); err != nil {
		return err
	}
	if err := os.Rename(unfinished, path); err != nil {
		return err
	}
	return durable.Name(path)
}

// open opens a file that is new or has been verified. If bolt panics nevertheless, open returns ErrDamaged.
func open(path string) (store *boltdb.BoltStore, err error) {
	defer recoverDamage(path, &err)
	store, err = boltdb.New(boltdb.Options{Path: path, BoltOptions: boltOptions(false)})
	if err != nil {
		return nil, refuse(path, err)
	}
	return store, nil
}

// boltOptions leaves the list of free pages out of each commit. That halves the time of a commit, and costs a scan at the start.
func boltOptions(readOnly bool) *bbolt.Options {
	return &bbolt.Options{
		Timeout:        LockTimeout,
		NoFreelistSync: true,
		FreelistType:   bbolt.FreelistMapType,
		ReadOnly:       readOnly,
	}
}

// recoverDamage turns a panic or a memory fault of bolt into an error that wraps ErrDamaged.
func recoverDamage(path string, err *error) {
	if cause := recover(); cause != nil {
		*err = fmt.Errorf("%s: failed to open the bolt database (%v): %w", path, cause, ErrDamaged)
	}
}

// refuse returns the error for a bolt file that cannot be opened because of err.
func refuse(path string, err error) error {
	switch {
	case errors.Is(err, bolterrors.ErrTimeout):
		return fmt.Errorf("%s is in use by another process: %w", path, err)
	case errors.Is(err, bolterrors.ErrInvalid), errors.Is(err, bolterrors.ErrChecksum), errors.Is(err, bolterrors.ErrVersionMismatch):
		return fmt.Errorf("%s: %w", path, Damaged(err))
	}
	return fmt.Errorf("open %s: %w", path, err)
}

// Damaged makes err wrap ErrDamaged, unless it does already.
func Damaged(err error) error {
	if errors.Is(err, ErrDamaged) {
		return err
	}
	return fmt.Errorf("%w: %w", err, ErrDamaged)
}

// watchedBolt watches each transaction of a checkedStable, which writes only with Set.
type watchedBolt struct {
	raft.StableStore
	dir   string
	watch func(operation string) (done func())
}

func (b watchedBolt) Set(key, value []byte) error {
	defer b.watch("write " + string(key) + " in " + b.dir)()
	return b.StableStore.Set(key, value)
}
