package raftstore

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/durable"
)

// The library keeps a checksum of a snapshot's state, but none of its description: the last entry that it covers, and the members. With a
// wrong description a node takes entries for applied that are not, or counts the votes of other nodes. So each description gets a
// checksum beside it.
const (
	metaFile  = "meta.json"     // the library's
	stateFile = "state.bin"     // likewise
	metaSum   = "meta.json.sum" // ours: 8 hexadecimal digits and a line feed
)

// summedSnapshots writes the checksums. A snapshot from a version without them, or from just before a crash, has none.
type summedSnapshots struct {
	raft.SnapshotStore
	dir    string // of all snapshots
	logger hclog.Logger
}

func (s summedSnapshots) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration,
	configurationIndex uint64, trans raft.Transport) (raft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(version, index, term, configuration, configurationIndex, trans)
	if err != nil {
		return nil, err
	}
	return summedSink{sink, filepath.Join(s.dir, sink.ID()), s.logger}, nil
}

type summedSink struct {
	raft.SnapshotSink
	dir    string // of this snapshot, once it is whole
	logger hclog.Logger
}

// Close finishes the snapshot. A snapshot that was cancelled, or is older than those that are kept, has no directory
// then.
func (s summedSink) Close() error {
	if err := s.SnapshotSink.Close(); err != nil {
		return err
	}
	if err := s.writeSum(); err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.logger.Warn("the snapshot is complete, but the checksum of its metadata could not be written", "snapshot", s.ID(), "error", err)
	}
	return nil
}

func (s summedSink) writeSum() error {
	description, err := os.ReadFile(filepath.Join(s.dir, metaFile))
	if err != nil {
		return err
	}
	if err := durable.Share(s.dir, filepath.Join(s.dir, metaFile), filepath.Join(s.dir, stateFile)); err != nil {
		return err
	}
	return durable.WriteShared(filepath.Join(s.dir, metaSum), []byte(sumText(description)))
}

func sumText(data []byte) string { return fmt.Sprintf("%08x\n", crc32.Checksum(data, castagnoli)) }

// verifyDescription checks the description of the snapshot in dir against its checksum, and against the snapshot's name, which the
// library makes of term, index and time.
func verifyDescription(dir string) error {
	path := filepath.Join(dir, metaFile)
	description, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s is missing: %w", path, ErrDamaged)
	}
	if err != nil {
		return err
	}
	var says struct {
		ID          string
		Index, Term uint64
	}
	if err := json.Unmarshal(description, &says); err != nil {
		return fmt.Errorf("%s: %w", path, Damaged(err))
	}
	if name := filepath.Base(dir); says.ID != name || !strings.HasPrefix(name, fmt.Sprintf("%d-%d-", says.Term, says.Index)) {
		return fmt.Errorf("%s: metadata (snapshot %s, index %d, term %d) does not match the directory name: %w", path, says.ID, says.Index, says.Term, ErrDamaged)
	}
	sum, err := os.ReadFile(filepath.Join(dir, metaSum))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case string(sum) != sumText(description):
		return fmt.Errorf("%s: %w", path, errChecksum)
	}
	return nil
}
