package raftstore

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestASnapshotIsSyncedAfterEachStep(t *testing.T) {
	s := mustOpenStores(t, t.TempDir())
	defer s.Close()
	sink, err := s.files.Create(1, 1, 1, raft.Configuration{}, 1, nil)
	require.NoError(t, err)
	defer sink.Cancel()
	_, err = sink.Write(make([]byte, syncStep))
	require.NoError(t, err, "the sync finds the library's file")

	require.NoError(t, sink.(*fileSink).state.Close()) // from now on each sync fails
	_, err = sink.Write(make([]byte, syncStep-1))
	require.NoError(t, err)
	_, err = sink.Write([]byte{0})
	require.ErrorIs(t, err, os.ErrClosed)
}

// trySnapshot writes a snapshot of size bytes that ends at index, in term 2.
func trySnapshot(s *Stores, index uint64, size int) error {
	sink, err := s.Snapshots.Create(1, index, 2, raft.Configuration{}, 1, nil)
	if err != nil {
		return err
	}
	_, _ = sink.Write(make([]byte, size)) // Close must repeat the error
	return sink.Close()
}

func TestASnapshotLeavesTheLogItsReserveAndFreesRedundantData(t *testing.T) {
	dir := t.TempDir()
	s := mustOpenStores(t, dir)
	fillStores(t, s, 1, 50)
	snapshot(t, s, 20)
	snapshot(t, s, 30)
	s.files.available = func() int64 { return SegmentBytes + 1<<20 }

	require.ErrorIs(t, trySnapshot(s, 40, 2<<20), syscall.ENOSPC)
	names, err := snapshotNames(dir)
	require.NoError(t, err)
	require.Len(t, names, 1)
	assert.Contains(t, names[0], "2-30-")
	first, err := s.Log.FirstIndex()
	require.NoError(t, err)
	assert.EqualValues(t, 30, first)

	require.NoError(t, trySnapshot(s, 40, 1<<10), "a small snapshot fits")
	require.NoError(t, s.Close())
	require.NoError(t, mustOpenStores(t, dir).Close())
}

func TestASnapshotThatCannotBeFinishedLeavesNoFiles(t *testing.T) {
	dir := t.TempDir()
	s := mustOpenStores(t, dir)
	defer s.Close()
	sink, err := s.Snapshots.Create(1, 5, 2, raft.Configuration{}, 1, nil)
	require.NoError(t, err)
	meta := filepath.Join(dir, SnapshotDir, sink.ID()+unfinishedSnaps, metaFile)
	require.NoError(t, os.Remove(meta))
	require.NoError(t, os.Mkdir(meta, 0o700))
	require.Error(t, sink.Close())
	require.Error(t, sink.Close(), "the library's second Close would succeed")
	assert.NoDirExists(t, filepath.Dir(meta))
	assert.Zero(t, s.Covered())
}

// failingSnapshots is a store without files, and its own sink. It fails at one step.
type failingSnapshots struct {
	raft.SnapshotStore
	step   string
	listed []*raft.SnapshotMeta
}

func (s *failingSnapshots) at(step string) error { return map[string]error{s.step: errDisk}[step] }

func (s *failingSnapshots) Create(raft.SnapshotVersion, uint64, uint64, raft.Configuration, uint64, raft.Transport) (raft.SnapshotSink, error) {
	return s, s.at("create")
}
func (s *failingSnapshots) List() ([]*raft.SnapshotMeta, error) { return s.listed, nil }
func (s *failingSnapshots) ID() string                          { return "2-40-1" }
func (s *failingSnapshots) Write(p []byte) (int, error)         { return len(p), s.at("write") }
func (s *failingSnapshots) Close() error                        { return s.at("close") }
func (s *failingSnapshots) Cancel() error                       { return nil }

func TestASnapshotThatFailsAtAnyStepCanBeRetried(t *testing.T) {
	for _, step := range []string{"create", "write", "close"} {
		log, snapshots := raft.NewInmemStore(), &failingSnapshots{step: step}
		s, err := Options{}.Guard(log, log, snapshots, "memory", nil, func(err error) { t.Fatal(err) })
		require.NoError(t, err)
		var failed []bool
		s.SnapshotDone = func(err error) { failed = append(failed, err != nil) }
		fillStores(t, s, 1, 10)

		require.ErrorIs(t, trySnapshot(s, 40, 1), errDisk, step)
		assert.Zero(t, s.Covered(), step)
		assert.NoError(t, s.Log.GetLog(1, new(raft.Log)), step)

		snapshots.step = ""
		require.NoError(t, trySnapshot(s, 40, 1), step)
		assert.EqualValues(t, 40, s.Covered(), step)
		assert.Equal(t, []bool{true, false}, failed, step)
	}
}

func TestAnErrorAfterASnapshotWasPublishedIsFatal(t *testing.T) {
	log, snapshots, fatal := raft.NewInmemStore(), &failingSnapshots{step: "close"}, make(chan error, 1)
	s, err := Options{}.Guard(log, log, snapshots, "memory", nil, func(err error) { fatal <- err })
	require.NoError(t, err)
	snapshots.listed = []*raft.SnapshotMeta{{ID: snapshots.ID()}}
	go func() {
		defer close(fatal)
		_ = trySnapshot(s, 40, 1)
	}()
	require.ErrorIs(t, <-fatal, errDisk)
}

func TestOlderDataIsKeptIfTheNewestSnapshotIsCorrupt(t *testing.T) {
	dir := t.TempDir()
	s := mustOpenStores(t, dir)
	fillStores(t, s, 1, 50)
	snapshot(t, s, 20)
	snapshot(t, s, 30)
	require.NoError(t, s.Close())
	names, err := snapshotNames(dir)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(dir, SnapshotDir, names[1], stateFile), []byte("other"), 0o600))
	require.ErrorIs(t, ReclaimDirectory(dir), ErrDamaged)
	assert.DirExists(t, filepath.Join(dir, SnapshotDir, names[0]))
}
