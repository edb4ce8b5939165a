package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/leasehold/leasehold/cluster/durable"
	"github.com/leasehold/leasehold/cluster/internal/raftstore"
)

// lockFile is the file that a process keeps locked while it uses a data directory. Bolt locks its own file, but a
// directory holds more: a second process would remove the snapshot that the first one is about to write.
const lockFile = "lock"

var errInUse = errors.New("the data directory is in use by another process; stop that process, or give this node its own directory")

// lock locks a data directory for this process and returns the function that unlocks it; further calls of that do
// nothing. It waits up to raftstore.LockTimeout for a process that is just ending. The end of this process unlocks the
// directory too, even after a crash.
func lock(dir string) (unlock func() error, err error) {
	path := filepath.Join(dir, lockFile)
	file, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := durable.Share(path); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return hold(file)
}

// lockReadOnly is lock for a directory that cannot be written. If the lock file is missing there is nothing to lock: no
// version that makes the file has used the directory, or the directory is a copy.
func lockReadOnly(dir string) (unlock func() error, err error) {
	file, err := os.Open(filepath.Join(dir, lockFile))
	if errors.Is(err, fs.ErrNotExist) {
		return func() error { return nil }, nil
	}
	if err != nil {
		return nil, err
	}
	return hold(file)
}

func hold(file *os.File) (unlock func() error, err error) {
	for deadline := time.Now().Add(raftstore.LockTimeout); ; time.Sleep(50 * time.Millisecond) {
		err = syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
		switch {
		case err == nil:
			return sync.OnceValue(file.Close), nil
		case !errors.Is(err, syscall.EWOULDBLOCK):
			return nil, errors.Join(fmt.Errorf("lock %s: %w", file.Name(), err), file.Close())
		case time.Now().After(deadline):
			return nil, errors.Join(errInUse, file.Close())
		}
	}
}
