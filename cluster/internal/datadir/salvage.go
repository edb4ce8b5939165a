package datadir

import (
	"cmp"
	"encoding/json"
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

	"github.com/leasehold/leasehold/cluster/internal/lineage"
	"github.com/leasehold/leasehold/cluster/internal/raftstore"
	"github.com/leasehold/leasehold/cluster/internal/trust"
	"github.com/leasehold/leasehold/fsm"
)

// Contents is what a data directory holds, up to the end of its log.
type Contents struct {
	State      *fsm.State
	LogEnd     lineage.Point // zero if nothing was ever written
	Cluster    string
	ReplacedBy string // see trust.Record
	YieldedTo  string // see trust.Record
	Reverted   bool   // see trust.Record.Abstains
	Founder    bool   // the node has bootstrapped its cluster
	Servers    []raft.Server
	Members    map[string]fsm.Member
	Addresses  map[string]string // the last known of each member
}

// Salvage returns what is in the data directory of a node that does not run: its newest snapshot and all entries of its log after that.
// The last entries may hold changes that no majority ever had. Salvage changes nothing in the directory that the node needs. Errors name
// the file that is damaged or missing.
func Salvage(dir string, logger hclog.Logger) (data Contents, err error) {
	if _, err := os.Stat(filepath.Join(dir, raftstore.BoltFile)); err != nil {
		return Contents{}, err
	}
	defer func() {
		if err == nil {
			data.readPeers(dir)
		}
	}()
	unlock, err := lock(dir)
	if errors.Is(err, syscall.EROFS) || errors.Is(err, fs.ErrPermission) {
		return salvageCopy(dir, logger)
	}
	if err != nil {
		return Contents{}, fmt.Errorf("open %s: %w", dir, err)
	}
	defer unlock()
	return salvageLocked(dir, logger)
}

// salvageCopy is Salvage for a directory that cannot be written, such as a disk that is mounted read-only. It works on a copy, because
// the stores write even when they are only read. The copy needs room in the directory for temporary files.
func salvageCopy(dir string, logger hclog.Logger) (Contents, error) {
	unlock, err := lockReadOnly(dir)
	if err != nil {
		return Contents{}, fmt.Errorf("open %s: %w", dir, err)
	}
	defer unlock()
	copied, err := os.MkdirTemp("", "leasehold-salvage-")
	if err != nil {
		return Contents{}, err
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
			return Contents{}, fmt.Errorf("failed to make a temporary copy of the read-only directory %s: %w", dir, err)
		}
	}
	data, err := salvageLocked(copied, logger)
	if err != nil {
		return Contents{}, copyError{strings.ReplaceAll(err.Error(), copied, dir), err}
	}
	return data, nil
}

// salvageLocked is Salvage for a directory that this process has locked.
func salvageLocked(dir string, logger hclog.Logger) (data Contents, err error) {
	var fatal error
	s, err := raftstore.OpenUnmigrated(dir, func(err error) { fatal = err }, logger)
	if err != nil {
		return data, err
	}
	done := make(chan struct{})
	go func() { // a store that fails ends the goroutine that called it
		defer close(done)
		defer func() {
			if cause := recover(); cause != nil { // an entry that this version cannot apply must not prevent a restore
				err = fmt.Errorf("%s: %v", dir, cause)
			}
		}()
		err = data.read(s)
	}()
	<-done
	return data, errors.Join(fatal, err, s.Close())
}

func (c *Contents) read(s *raftstore.Stores) error {
	machine := fsm.New(fsm.Options{})
	if err := c.replay(s, machine); err != nil {
		return err
	}
	c.State, c.Cluster, c.Members, c.Addresses = machine.State(), lineage.Cluster(machine), machine.Members(), make(map[string]string)
	for id, member := range c.Members {
		c.Addresses[id] = member.Address
	}
	return nil
}

// readPeers adds what the closed stable store says about the cluster, as far as that can be read.
func (c *Contents) readPeers(dir string) {
	var peers trust.Record
	for key, into := range map[string]any{raftstore.KeyAddresses: &c.Addresses, raftstore.KeyPeers: &peers} {
		_ = json.Unmarshal([]byte(raftstore.Peek(dir, key)), into)
	}
	c.Founder = raftstore.Peek(dir, raftstore.KeyForming) != ""
	c.Cluster, c.ReplacedBy, c.Reverted = cmp.Or(c.Cluster, peers.Cluster), peers.ReplacedBy, peers.Abstains(c.LogEnd)
	c.YieldedTo = peers.YieldedTo
}

// claimantIn returns the node that has kept this one from starting a cluster, "" if the closed stable store names none.
func claimantIn(dir string) string {
	var peers trust.Record
	_ = json.Unmarshal([]byte(raftstore.Peek(dir, raftstore.KeyPeers)), &peers)
	return peers.Claimant
}

// replay applies the newest snapshot and the log after it, and sets LogEnd and Servers.
func (c *Contents) replay(s *raftstore.Stores, machine *fsm.Machine) error {
	snapshots, err := s.Snapshots.List()
	if err != nil {
		return err
	}
	if len(snapshots) > 0 {
		meta, data, err := s.Snapshots.Open(snapshots[0].ID)
		if err != nil {
			return err
		}
		err = machine.Restore(data)
		if err := errors.Join(err, data.Close()); err != nil {
			return fmt.Errorf("snapshot %s: %w", meta.ID, err)
		}
		c.LogEnd, c.Servers = lineage.Point{Index: meta.Index, Term: meta.Term}, meta.Configuration.Servers
		if conflicts, err := conflictsWith(meta, s.Log); conflicts || err != nil {
			return err
		}
	}
	last, err := s.Log.LastIndex()
	if err != nil {
		return err
	}
	for next := c.LogEnd.Index + 1; next <= last; next++ {
		var entry raft.Log
		if err := s.Log.GetLog(next, &entry); err != nil {
			return fmt.Errorf("entry %d of the log: %w", next, err)
		}
		switch entry.Type {
		case raft.LogCommand:
			machine.ApplyBatch([]*raft.Log{&entry})
		case raft.LogConfiguration:
			c.Servers = raft.DecodeConfiguration(entry.Data).Servers
		}
		c.LogEnd = lineage.Point{Index: next, Term: entry.Term}
	}
	return nil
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
