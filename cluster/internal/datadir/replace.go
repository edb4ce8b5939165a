package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leasehold/leasehold/cluster/backup"
	"github.com/leasehold/leasehold/cluster/durable"
	"github.com/leasehold/leasehold/cluster/internal/raftstore"
	"github.com/leasehold/leasehold/fsm"
)

const (
	// restoringFile becomes restoredFile once the old data is out of the way. No node starts while it exists.
	restoringFile = "restoring"
	// replacedPrefix begins the names of directories that keep the data of a replaced cluster. The files are gathered in replacingDir,
	// so that an interruption does not split them.
	replacedPrefix = "replaced-"
	replacingDir   = "replacing"
)

// Replacement is the locked data directory of a stopped node whose cluster is being replaced. After an error or a crash, a new
// Replacement completes the work.
type Replacement struct {
	Contents          // without a State if the directory has no readable data
	Unreadable error  // why its data cannot be read
	Prepared   bool   // Contents is only a restored state, with which no cluster has begun
	Claimant   string // with Prepared: see claimantIn
	Rejoining  bool   // an earlier command has prepared it to join a cluster

	dir    string
	unlock func() error
}

// BeginReplacement locks and reads an existing directory.
func BeginReplacement(dir string, logger hclog.Logger) (*Replacement, error) {
	unlock, err := lock(dir)
	if errors.Is(err, errInUse) {
		return nil, fmt.Errorf("%s is in use by another process: stop the node first", dir)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("the data directory %s does not exist: check that its volume is mounted", dir)
	}
	if err != nil {
		return nil, err
	}
	r := &Replacement{dir: dir, unlock: unlock}
	r.Unreadable = r.read(logger)
	if errors.Is(r.Unreadable, fs.ErrPermission) {
		return nil, errors.Join(r.Unreadable, unlock())
	}
	if r.Prepared {
		r.Claimant = claimantIn(dir)
	} else if durable.Exists(r.path(raftstore.BoltFile)) {
		r.readPeers(dir)
	}
	return r, nil
}

// Close unlocks the directory.
func (r *Replacement) Close() error { return r.unlock() }

func (r *Replacement) read(logger hclog.Logger) (err error) {
	r.Rejoining = durable.Exists(r.path(rejoinFile))
	seed := r.path(restoringFile)
	if !durable.Exists(seed) {
		seed = r.path(restoredFile)
		empty, err := raftstore.Empty(r.dir)
		if err == nil && !empty {
			r.Contents, err = salvageLocked(r.dir, logger)
		}
		if err == nil && r.LogEnd.Index > 0 {
			return nil
		}
		if r.Contents = (Contents{}); err != nil || !durable.Exists(seed) {
			return err
		}
	}
	_, r.State, err = backup.Read(seed)
	r.Prepared = err == nil
	return err
}

// Restore replaces the data by a restored state. kept is the path of the directory with the old data, "" if there was none.
func (r *Replacement) Restore(state *fsm.State, revision uint64, manifest backup.Manifest, now time.Time) (kept string, err error) {
	if err := writeRestored(r.path(restoringFile), state, revision, manifest); err != nil {
		return "", err
	}
	if kept, err = r.moveAside(now, rejoinFile); err != nil {
		return "", err
	}
	if err := os.Rename(r.path(restoringFile), r.path(restoredFile)); err != nil {
		return "", err
	}
	return kept, durable.Dir(r.dir)
}

// Rejoin moves the data aside, so that the node joins a cluster at its next start. It must not be a member of that cluster.
func (r *Replacement) Rejoin(next Rejoin, now time.Time) (kept string, err error) {
	if begun, _ := readRejoin(r.dir); begun != nil && r.State == nil { // a corrupt file is written again
		next.Nonvoter = cmp.Or(next.Nonvoter, begun.Nonvoter)
	}
	if err := next.write(r.dir); err != nil {
		return "", err
	}
	return r.moveAside(now, restoredFile, restoringFile)
}

// moveAside moves the named files, and then the node's data, to a new directory.
func (r *Replacement) moveAside(now time.Time, first ...string) (kept string, err error) {
	gathered := r.path(replacingDir)
	for _, name := range slices.Concat(first, laidAside) {
		if !durable.Exists(r.path(name)) {
			continue
		}
		if err := errors.Join(durable.MkdirAll(gathered, 0o700), durable.Share(gathered)); err != nil {
			return "", err
		}
		if err := os.Rename(r.path(name), filepath.Join(gathered, name)); err != nil {
			return "", err
		}
	}
	if !durable.Exists(gathered) {
		return "", nil
	}
	if err := durable.Dir(gathered); err != nil {
		return "", err
	}
	base := r.path(replacedPrefix + now.UTC().Format(keptTime))
	kept = base
	for n := 2; durable.Exists(kept); n++ {
		kept = fmt.Sprint(base, "-", n)
	}
	return kept, errors.Join(os.Rename(gathered, kept), durable.Dir(r.dir))
}

func (r *Replacement) path(name string) string { return filepath.Join(r.dir, name) }

// notInterrupted returns an error if a Replacement has begun to change the directory, and has not finished.
func notInterrupted(dir string) error {
	for _, name := range []string{restoringFile, replacingDir} {
		if path := filepath.Join(dir, name); durable.Exists(path) {
			return fmt.Errorf("%s exists, because `leasehold recover`, `leasehold snapshot restore` or `leasehold repair` was interrupted: run the same command again", path)
		}
	}
	return nil
}
