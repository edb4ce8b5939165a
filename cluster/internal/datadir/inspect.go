package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/leasehold/leasehold/cluster/durable"
	"github.com/leasehold/leasehold/cluster/internal/raftstore"
)

// Inspect returns an error if node id could not start with the existing data directory dir. It reads what a start reads
// and changes nothing. If a process uses the directory, inUse is true, and snapshots and log are not checked.
func Inspect(dir, id string) (inUse bool, err error) {
	_, rejoinErr := rejoinOf(dir, id)
	if err := errors.Join(notInterrupted(dir), NotDiffering(dir), rejoinErr); err != nil {
		return false, err
	}
	if inUse, err = InUse(dir); inUse || err != nil {
		return inUse, err
	}
	if _, err := restored(dir); err != nil {
		return false, err
	}
	newest, err := raftstore.InspectSnapshots(dir)
	if err != nil {
		return false, err
	}
	hasLog := durable.Exists(filepath.Join(dir, raftstore.BoltFile))
	if hasLog {
		if _, err := IncarnationOf(dir); err != nil {
			return false, err
		}
	}
	if err := raftstore.InspectLog(dir, newest); err != nil || !hasLog {
		return false, err
	}
	if owner := raftstore.OwnerOf(dir); owner != "" && owner != id {
		return false, fmt.Errorf("%s holds the data of node %s", filepath.Join(dir, raftstore.BoltFile), owner)
	}
	return false, nil
}

// InUse reports whether a process has locked a data directory. It takes the locks for a moment only; a node that starts
// at that moment tries again.
func InUse(dir string) (bool, error) {
	for _, name := range []string{lockFile, raftstore.BoltFile} { // v0.1.0 locks the latter alone
		if inUse, err := heldByOther(filepath.Join(dir, name)); inUse || err != nil {
			return inUse, err
		}
	}
	return false, nil
}

// heldByOther reports whether another process has locked a file, which need not exist.
func heldByOther(path string) (bool, error) {
	file, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer file.Close() // unlocks it
	err = syscall.Flock(int(file.Fd()), syscall.LOCK_SH|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return true, nil
	}
	return false, err
}
