package datadir

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/cluster/backup"
	"github.com/leasehold/leasehold/cluster/durable"
	"github.com/leasehold/leasehold/fsm"
)

// restoredFile is a backup of the state with which a new cluster begins. Restore writes it into an otherwise empty data directory, and the
// node removes it once the cluster exists.
const restoredFile = "restored"

// Restore writes a restored state into the data directory of the node that will form a new cluster, which then begins with it at
// revision. The directory must not exist or be empty, and after an error it still counts as empty. Of overlapping calls, only one succeeds.
func Restore(dir string, state *fsm.State, revision uint64, manifest backup.Manifest) error {
	if err := durable.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if err := checkEmpty(dir); err != nil { // before the lock too, so that a mistaken directory gets no lock file
		return err
	}
	unlock, err := lock(dir)
	if errors.Is(err, errInUse) {
		return fmt.Errorf("%s is in use by another process: wait for the other restore to finish, or stop the node", dir)
	}
	if err != nil {
		return err
	}
	defer unlock()
	if err := checkEmpty(dir); err != nil {
		return err
	}
	return writeRestored(filepath.Join(dir, restoredFile), state, revision, manifest)
}

// checkEmpty returns an error if a directory has more than what an interrupted restore leaves.
func checkEmpty(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if name := entry.Name(); name != lockFile && !unfinishedRestore(name) && !ofVolume(name) {
			return fmt.Errorf("%s is not empty: it contains %s. Restore into a new directory. Give all other members new directories too, or they would continue with their old data", dir, name)
		}
	}
	return nil
}

func unfinishedRestore(file string) bool {
	target := durable.UnfinishedOf(file)
	return target == restoredFile || target == restoringFile
}

// writeRestored first frees the space that an interrupted restore has taken. The caller has locked the directory.
func writeRestored(path string, state *fsm.State, revision uint64, manifest backup.Manifest) error {
	if err := durable.RemoveUnfinished(filepath.Dir(path), 0, unfinishedRestore); err != nil {
		return err
	}
	_, err := backup.Save(path, func(w io.Writer) error {
		_, err := backup.WriteAt(w, state, revision, manifest)
		return err
	})
	if err != nil {
		return err
	}
	return durable.Share(path)
}

// ofVolume reports whether a name in a data directory is the volume's own: those of ext4 (lost+found, quotas), of file servers'
// snapshots and of Kubernetes' mounts (.snapshot, ..data). No data of a node begins with a dot.
func ofVolume(name string) bool {
	return strings.HasPrefix(name, ".") || slices.Contains([]string{"lost+found", "aquota.user", "aquota.group", "aquota.project"}, name)
}

// restored returns the state that Restore left in a directory, nil if there is none.
func restored(dir string) (*fsm.State, error) {
	_, state, err := backup.Read(filepath.Join(dir, restoredFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return state, err
}

// ForgetRestored removes the restored state: the cluster exists now, and continues from its log.
func ForgetRestored(dir string) error { return removeFile(filepath.Join(dir, restoredFile)) }
