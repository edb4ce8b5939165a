package statefulset

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/backup"
	"github.com/leasehold/leasehold/cluster/durable"
	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/version"
	"github.com/leasehold/leasehold/httpapi/controllers"
)

// Files in the data directory. Package cluster ignores names that begin with a dot.
const (
	servedFile      = ".pod"       // "INCARNATION UID": the last Pod in which the node was ready
	pauseFile       = ".pause"     // locked by a command that needs the node stopped
	seedDir         = ".seed"      // where the first state is prepared
	removedFile     = ".removed"   // incarnationFile of data that is to be deleted
	replacedFile    = ".replaced"  // incarnationFile of data that is to be moved aside
	restoringFile   = ".restoring" // empty: a restore has not succeeded, so no empty cluster may begin here
	incarnationFile = "incarnation"
	restoredFile    = "restored" // package cluster's, like storeFile, which a node creates at its first start
	storeFile       = "raft.db"
)

func (p *Pod) path(name string) string { return filepath.Join(p.Dir, name) }

// RecordService records that the node is a member in this Pod.
func (p *Pod) RecordService() error {
	own, err := cluster.IncarnationOf(p.Dir)
	if err != nil {
		return err
	}
	_ = os.Remove(p.path(restoringFile)) // it matters only while the volume is empty
	return durable.WriteShared(p.path(servedFile), []byte(own+" "+p.UID+"\n"))
}

// servedIn returns the UID of the last Pod in which the node was ready with its current data, or "".
func (p *Pod) servedIn() string {
	text, _ := os.ReadFile(p.path(servedFile))
	incarnation, uid, _ := strings.Cut(strings.TrimSpace(string(text)), " ")
	if own, err := cluster.IncarnationOf(p.Dir); err != nil || own != incarnation {
		return ""
	}
	return uid
}

// retire gives up the data in one step: no node starts from a log without its incarnation. clearRetired does the rest.
func (p *Pod) retire(as string) error {
	return errors.Join(os.Rename(p.path(incarnationFile), p.path(as)), durable.Dir(p.Dir))
}

// clearRetired empties the directory after retire. A removed member has nothing that its cluster lacks, but a replaced cluster's node may.
func (p *Pod) clearRetired() error {
	for _, name := range []string{removedFile, replacedFile} {
		if !durable.Exists(p.path(name)) {
			continue
		}
		if !durable.Exists(p.path(incarnationFile)) { // otherwise another version has put new data here
			if err := p.clear(name); err != nil {
				return fmt.Errorf("failed to clear the previous data from the data directory: %w", err)
			}
		}
		return errors.Join(os.RemoveAll(p.path(name)), durable.Dir(p.Dir))
	}
	return nil
}

func (p *Pod) clear(retired string) error {
	held, err := cluster.BeginRepair(p.Dir, p.ID, hclog.NewNullLogger())
	if err != nil {
		return err
	}
	defer held.Close()
	kept, err := held.Empty(nil, false, nil, time.Now())
	if err != nil || kept == "" {
		return err
	}
	if retired == removedFile {
		return os.RemoveAll(kept)
	}
	to := p.path(strings.Replace(filepath.Base(kept), "damaged-", "replaced-", 1))
	p.Logger.Info("keeping the old cluster's data in a subdirectory", "directory", to)
	return errors.Join(os.Rename(p.path(retired), filepath.Join(kept, incarnationFile)), os.Rename(kept, to))
}

// seed restores an empty state in a directory without data. The cluster then begins at the Unix time in microseconds, above the fencing
// tokens of any that was lost.
func (p *Pod) seed(held *cluster.Repair) error {
	unfinishedJoin, err := held.Empty(nil, false, nil, time.Now())
	if err := errors.Join(err, os.RemoveAll(unfinishedJoin), os.RemoveAll(p.path(seedDir))); err != nil {
		return err
	}
	// A restore needs a directory without any other file.
	if err := errors.Join(os.Mkdir(p.path(seedDir), 0o700), durable.Share(p.path(seedDir))); err != nil {
		return err
	}
	manifest := backup.Manifest{Version: version.Number, Saved: time.Now(), Node: p.ID}
	if err := cluster.PrepareEmpty(p.path(seedDir), manifest); err != nil {
		return err
	}
	// The seed's lock file must not replace the one that held has locked.
	err = os.Rename(filepath.Join(p.path(seedDir), restoredFile), p.path(restoredFile))
	return errors.Join(err, os.RemoveAll(p.path(seedDir)), durable.Dir(p.Dir))
}

// Restore runs restore on a volume that no Pod uses. It first discards an earlier restore from which no node has started. After a
// failure, the volume's Pod may join a cluster, but forms no empty one.
func Restore(dir string, restore func() error) error {
	p := Pod{Dir: dir}
	if err := durable.WriteShared(p.path(restoringFile), nil); err != nil {
		return err
	}
	if _, err := os.Lstat(p.path(storeFile)); errors.Is(err, os.ErrNotExist) {
		_ = os.Remove(p.path(restoredFile)) // restore reports a file that remains
	}
	if err := restore(); err != nil {
		return err
	}
	return os.Remove(p.path(restoringFile))
}

var errPaused = errors.New("another leasehold command has locked the data directory")

// pauseTimeout leaves the node time for one survey of the other Pods.
const pauseTimeout = 30 * time.Second

// Pause stops the node of a Pod, unless it is ready. The node starts again when this process exits.
func Pause(ctx context.Context, dir, id string) error {
	ctx, cancel := context.WithTimeout(ctx, pauseTimeout)
	defer cancel()
	nodes, _ := admin.AskLocally(ctx, dir) // a node that has not opened its directory does not respond
	if slices.ContainsFunc(nodes, func(n admin.Node) bool { return n.ID == id && n.Ready }) {
		return errors.New("nothing was done: the cluster has a quorum, and this Pod's node is serving, so no recovery is needed")
	}
	path := filepath.Join(dir, pauseFile)
	fd, err := syscall.Open(path, syscall.O_CREAT|syscall.O_RDWR|syscall.O_CLOEXEC, 0o600) // an os.File would be closed by its finalizer
	if err == nil {
		err = errors.Join(durable.Share(path), syscall.Flock(fd, syscall.LOCK_EX))
	}
	if err != nil {
		return fmt.Errorf("failed to lock %s: %w", path, err)
	}
	for ; ctx.Err() == nil; controllers.Pause(ctx, checkEvery) {
		if inUse, err := cluster.InUse(dir); !inUse {
			return err
		}
	}
	return fmt.Errorf("nothing was done: this Pod's node did not stop: %w", ctx.Err())
}

func paused(dir string) bool {
	file, err := os.Open(filepath.Join(dir, pauseFile))
	if err != nil {
		return false
	}
	defer file.Close()
	return errors.Is(syscall.Flock(int(file.Fd()), syscall.LOCK_SH|syscall.LOCK_NB), syscall.EWOULDBLOCK)
}
