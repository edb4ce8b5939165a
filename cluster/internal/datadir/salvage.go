package datadir

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/internal/raftstore"
	"github.com/leasehold/leasehold/fsm"
)

// Salvage returns the state in the data directory of a node that does not run: its newest snapshot and all entries of its log after that.
// The last entries may hold changes that no majority ever had. Salvage changes nothing in the directory that the node needs. Errors name
// the file that is damaged or missing.
func Salvage(dir string, logger hclog.Logger) (*fsm.State, error) {
	if _, err := os.Stat(filepath.Join(dir, raftstore.BoltFile)); err != nil {
		return nil, err
	}
	unlock, err := lock(dir)
	if errors.Is(err, syscall.EROFS) || errors.Is(err, fs.ErrPermission) {
		return salvageCopy(dir, logger)
	}
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", dir, err)
	}
	defer unlock()
	state, _, err := salvageLocked(dir, logger)
	return state, err
}

// salvageCopy is Salvage for a directory that cannot be written, such as a disk that is mounted read-only. It works on a copy, because
// the stores write even when they are only read. The copy needs room in the directory for temporary files.
func salvageCopy(dir string, logger hclog.Logger) (*fsm.State, error) {
	unlock, err := lockReadOnly(dir)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", dir, err)
	}
	defer unlock()
	copied, err := os.MkdirTemp("", "leasehold-salvage-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(copied)
	copied = filepath.Clean(copied) // as errors name it
	for _, name := range laidAside {
		from := filepath.Join(dir, name)
		info, err := os.Stat(from)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			continue
		case err == nil && info.IsDir():
			err = os.CopyFS(filepath.Join(copied, name), os.DirFS(from))
		case err == nil:
			err = copyFile(filepath.Join(copied, name), from)
		}
		if err != nil {
			return nil, fmt.Errorf("copy %s, which cannot be written: %w", dir, err)
		}
	}
	state, _, err := salvageLocked(copied, logger)
	if err != nil {
		return nil, copyError{strings.ReplaceAll(err.Error(), copied, dir), err}
	}
	return state, nil
}

// salvageLocked is Salvage for a directory that this process has locked. last is the index at which the log or the
// newest snapshot ends, whichever is higher: 0 if nothing was ever written.
func salvageLocked(dir string, logger hclog.Logger) (state *fsm.State, last uint64, err error) {
	var fatal error
	s, err := raftstore.OpenUnmigrated(dir, func(err error) { fatal = err }, logger)
	if err != nil {
		return nil, 0, err
	}
	done := make(chan struct{})
	go func() { // a store that fails ends the goroutine that called it
		defer close(done)
		state, last, err = salvage(s)
	}()
	<-done
	return state, last, errors.Join(fatal, err, s.Close())
}

func salvage(s *raftstore.Stores) (*fsm.State, uint64, error) {
	machine := fsm.New(fsm.Options{})
	snapshots, err := s.Snapshots.List()
	if err != nil {
		return nil, 0, err
	}
	next := uint64(1)
	if len(snapshots) > 0 {
		meta, data, err := s.Snapshots.Open(snapshots[0].ID)
		if err != nil {
			return nil, 0, err
		}
		err = machine.Restore(data)
		if err := errors.Join(err, data.Close()); err != nil {
			return nil, 0, fmt.Errorf("snapshot %s: %w", meta.ID, err)
		}
		if conflicts, err := conflictsWith(meta, s.Log); conflicts || err != nil {
			return machine.State(), meta.Index, err
		}
		next = meta.Index + 1
	}
	last, err := s.Log.LastIndex()
	if err != nil {
		return nil, 0, err
	}
	for ; next <= last; next++ {
		var entry raft.Log
		if err := s.Log.GetLog(next, &entry); err != nil {
			return nil, 0, fmt.Errorf("entry %d of the log: %w", next, err)
		}
		if entry.Type == raft.LogCommand {
			machine.ApplyBatch([]*raft.Log{&entry})
		}
	}
	return machine.State(), next - 1, nil
}

// conflictsWith reports whether the entries after a snapshot cannot follow it. A former leader keeps its own there, after it has
// installed a snapshot, until the next append. Terms rise along a log, and each begins with a no-op.
func conflictsWith(snapshot *raft.SnapshotMeta, log raft.LogStore) (bool, error) {
	var entry raft.Log
	err := log.GetLog(snapshot.Index+1, &entry)
	if errors.Is(err, raft.ErrLogNotFound) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("entry %d of the log: %w", snapshot.Index+1, err)
	}
	return entry.Term < snapshot.Term || entry.Term > snapshot.Term && entry.Type != raft.LogNoop, nil
}

func copyFile(to, from string) error {
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer source.Close()
	target, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(target, source)
	return errors.Join(err, target.Close())
}

// copyError is an error of salvageCopy that names the original directory in place of the copy.
type copyError struct {
	text string
	err  error
}

func (e copyError) Error() string { return e.text }
func (e copyError) Unwrap() error { return e.err }
