package raftstore

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc64"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/durable"
)

// InspectSnapshots returns term and index of the newest snapshot, nil if there is none. If one of the snapshots that a
// start keeps is damaged, it returns an error.
func InspectSnapshots(dir string) (newest *raft.SnapshotMeta, err error) {
	names, err := snapshotNames(dir)
	if err != nil {
		return nil, err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return strings.HasSuffix(name, unfinishedSnaps) })
	all := make(map[string]*raft.SnapshotMeta)
	for _, name := range names {
		meta := &raft.SnapshotMeta{ID: name}
		if _, err := fmt.Sscanf(name, "%d-%d-", &meta.Term, &meta.Index); err != nil {
			return nil, fmt.Errorf("%s: invalid snapshot name: %w", filepath.Join(dir, SnapshotDir, name), ErrDamaged)
		}
		all[name] = meta
	}
	slices.SortFunc(names, func(a, b string) int { // newest first
		switch {
		case olderSnapshot(a, all[b]):
			return 1
		case olderSnapshot(b, all[a]):
			return -1
		}
		return 0
	})
	for _, name := range names[:min(len(names), keptSnapshots)] {
		path := filepath.Join(dir, SnapshotDir, name)
		if err := verifyDescription(path); err != nil {
			return nil, err
		}
	}
	if len(names) == 0 {
		return nil, nil
	}
	return all[names[0]], verifyState(filepath.Join(dir, SnapshotDir, names[0]))
}

// InspectLog returns an error if a start would refuse the log in dir, or miss it. newest is what InspectSnapshots returned.
func InspectLog(dir string, newest *raft.SnapshotMeta) error {
	path := filepath.Join(dir, BoltFile)
	if !durable.Exists(path) {
		return neverThere(path, newest)
	}
	return verifyBolt(path, newest)
}

// Empty reports whether dir holds neither a log nor a snapshot.
func Empty(dir string) (bool, error) {
	names, err := snapshotNames(dir)
	return err == nil && len(names) == 0 && !durable.Exists(filepath.Join(dir, BoltFile)) && !durable.Exists(filepath.Join(dir, SegmentDir)), err
}

// verifyState reads the state of the snapshot in dir and compares its sum, as raft.FileSnapshotStore does when it opens one.
func verifyState(dir string) error {
	description, err := os.ReadFile(filepath.Join(dir, metaFile))
	if err != nil {
		return err
	}
	var says struct{ CRC []byte }
	if err := json.Unmarshal(description, &says); err != nil {
		return fmt.Errorf("%s: %w", dir, Damaged(err))
	}
	path := filepath.Join(dir, stateFile)
	state, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("%s: %w", path, Damaged(err))
	}
	defer state.Close()
	sum := crc64.New(crc64.MakeTable(crc64.ECMA))
	if _, err := io.Copy(sum, state); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	if !bytes.Equal(sum.Sum(nil), says.CRC) {
		return fmt.Errorf("%s: %w", path, errChecksum)
	}
	return nil
}
