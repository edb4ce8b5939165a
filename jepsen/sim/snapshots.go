package sim

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"syscall"

	"github.com/hashicorp/raft"
)

// snapshot is a complete snapshot.
type snapshot struct {
	meta raft.SnapshotMeta
	data []byte
}

// keptSnapshots is how many snapshots a disk keeps.
const keptSnapshots = 2

// snapshots makes a disk a raft.SnapshotStore.
type snapshots struct{ disk *disk }

func (s snapshots) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration,
	configurationIndex uint64, _ raft.Transport) (raft.SnapshotSink, error) {
	s.disk.mu.Lock()
	id := fmt.Sprintf("%d-%d-%d", term, index, s.disk.rand.Uint32())
	s.disk.mu.Unlock()
	return &sink{disk: s.disk, meta: raft.SnapshotMeta{
		Version: version, ID: id, Index: index, Term: term,
		Configuration: configuration, ConfigurationIndex: configurationIndex,
	}}, nil
}

// List returns the newest snapshot first.
func (s snapshots) List() ([]*raft.SnapshotMeta, error) {
	s.disk.mu.Lock()
	defer s.disk.mu.Unlock()
	var metas []*raft.SnapshotMeta
	for _, kept := range slices.Backward(s.disk.content.snapshots) {
		metas = append(metas, new(kept.meta))
	}
	return metas, nil
}

func (s snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	s.disk.mu.Lock()
	defer s.disk.mu.Unlock()
	for _, kept := range s.disk.content.snapshots {
		if kept.meta.ID == id {
			return new(kept.meta), io.NopCloser(bytes.NewReader(kept.data)), nil
		}
	}
	return nil, nil, fmt.Errorf("snapshot %s: %w", id, fs.ErrNotExist)
}

// sink is a snapshot that is being written. It exists once Close has returned.
type sink struct {
	data []byte
	disk *disk
	meta raft.SnapshotMeta
	done bool
}

func (s *sink) ID() string { return s.meta.ID }

var errSnapshotTooLarge = fmt.Errorf("the snapshot does not fit on the simulated disk: %w", syscall.ENOSPC)

func (s *sink) Write(p []byte) (int, error) {
	s.disk.mu.Lock()
	defer s.disk.mu.Unlock()
	if s.disk.nearlyFull {
		return 0, errSnapshotTooLarge
	}
	s.data = append(s.data, p...)
	return len(p), nil
}

func (s *sink) Close() error {
	if s.done {
		return nil
	}
	s.done = true
	s.meta.Size = int64(len(s.data))
	whole := &snapshot{meta: s.meta, data: s.data}
	if err := s.disk.write(func(c *content) { c.keep(whole) }); err != nil {
		return err
	}
	s.disk.mu.Lock()
	defer s.disk.mu.Unlock()
	s.disk.taken++
	return nil
}

func (s *sink) Cancel() error {
	s.done = true
	return nil
}

// keep adds a snapshot in Raft's order, and removes the oldest.
func (c *content) keep(added *snapshot) {
	all := append(c.snapshots, added)
	slices.SortStableFunc(all, func(a, b *snapshot) int {
		return cmp.Or(cmp.Compare(a.meta.Term, b.meta.Term), cmp.Compare(a.meta.Index, b.meta.Index))
	})
	c.snapshots = slices.Delete(all, 0, max(0, len(all)-keptSnapshots))
}
