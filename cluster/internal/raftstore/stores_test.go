package raftstore

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func openTestStores(t testing.TB, dir string) (*Stores, error) {
	return Options{}.Open(dir, nil, func(err error) { t.Error(err) }, hclog.NewNullLogger())
}

func mustOpenStores(t testing.TB, dir string) *Stores {
	t.Helper()
	s, err := openTestStores(t, dir)
	require.NoError(t, err)
	return s
}

// fillStores writes entries first to last of term 2, a vote and a term.
func fillStores(t testing.TB, s *Stores, first, last uint64) {
	t.Helper()
	for index := first; index <= last; index++ {
		require.NoError(t, s.Log.StoreLog(&raft.Log{Index: index, Term: 2, Data: fmt.Appendf(nil, "data of entry %d", index)}))
	}
	require.NoError(t, s.Stable.SetUint64([]byte("CurrentTerm"), 2))
	require.NoError(t, s.Stable.SetUint64([]byte(keyVoteTerm), 2))
	require.NoError(t, s.Stable.Set([]byte(keyVoteCandidate), []byte("a")))
}

// snapshot writes a snapshot that ends at index, in term 2.
func snapshot(t testing.TB, s *Stores, index uint64) {
	t.Helper()
	sink, err := s.Snapshots.Create(raft.SnapshotVersionMax, index, 2, raft.Configuration{}, 1, nil)
	require.NoError(t, err)
	_, err = sink.Write([]byte("state"))
	require.NoError(t, err)
	require.NoError(t, sink.Close())
}

func TestStoresComeBackAsTheyWere(t *testing.T) {
	dir := t.TempDir()
	s := mustOpenStores(t, dir)
	fillStores(t, s, 1, 50)
	snapshot(t, s, 40)
	require.NoError(t, s.Log.DeleteRange(1, 30))
	require.NoError(t, s.Close())

	s = mustOpenStores(t, dir)
	defer s.Close()
	first, err := s.Log.FirstIndex()
	require.NoError(t, err)
	assert.EqualValues(t, 31, first)
	var entry raft.Log
	require.NoError(t, s.Log.GetLog(50, &entry))
	assert.Equal(t, "data of entry 50", string(entry.Data))
	assert.Empty(t, entry.Extensions)
	require.ErrorIs(t, s.Log.GetLog(30, &entry), raft.ErrLogNotFound)
	term, err := s.Stable.GetUint64([]byte(keyVoteTerm))
	require.NoError(t, err)
	assert.EqualValues(t, 2, term)
	listed, err := s.Snapshots.List()
	require.NoError(t, err)
	require.Len(t, listed, 1)
}

func TestASecondProcessIsRefused(t *testing.T) {
	path := filepath.Join(t.TempDir(), BoltFile)
	require.NoError(t, createBolt(path, nil))
	held, err := open(path)
	require.NoError(t, err)
	defer held.Close()
	err = verifyBolt(path, nil)
	require.ErrorContains(t, err, path+" is in use by another process")
	require.NotErrorIs(t, err, ErrDamaged)
}

func TestWhatACrashLeftUnfinishedIsThrownAway(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, BoltFile+unfinishedBolt), []byte("half a page"), 0o600))
	unfinished := filepath.Join(dir, SnapshotDir, "2-40-1700000000000.tmp")
	require.NoError(t, os.MkdirAll(unfinished, 0o755))
	s := mustOpenStores(t, dir)
	fillStores(t, s, 1, 3)
	require.NoError(t, s.Close())
	assert.NoFileExists(t, filepath.Join(dir, BoltFile+unfinishedBolt))
	assert.NoDirExists(t, unfinished)
}

func TestASnapshotThatACrashLeftHalfRemovedIsNoDamage(t *testing.T) {
	for _, left := range []string{metaFile, stateFile} {
		dir := t.TempDir()
		s := mustOpenStores(t, dir)
		fillStores(t, s, 1, 50)
		snapshot(t, s, 30)
		snapshot(t, s, 40)
		require.NoError(t, s.Close())
		old := filepath.Join(dir, SnapshotDir, "2-9-1700000000000")
		require.NoError(t, os.Mkdir(old, 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(old, left), nil, 0o600))
		require.NoError(t, mustOpenStores(t, dir).Close())
		assert.NoDirExists(t, old)
	}
}

func TestDamageIsRefusedByName(t *testing.T) {
	for name, test := range map[string]struct {
		damage func(t *testing.T, dir string)
		file   string
	}{
		"log lost": {func(t *testing.T, dir string) {
			require.NoError(t, os.Remove(filepath.Join(dir, BoltFile)))
		}, BoltFile},
		"log emptied": {func(t *testing.T, dir string) {
			require.NoError(t, os.Truncate(filepath.Join(dir, BoltFile), 0))
		}, BoltFile},
		"log truncated": {func(t *testing.T, dir string) {
			require.NoError(t, os.Truncate(filepath.Join(dir, BoltFile), 3*4096))
		}, BoltFile},
		"log is something else": {func(t *testing.T, dir string) {
			require.NoError(t, os.WriteFile(filepath.Join(dir, BoltFile), make([]byte, 1<<16), 0o600))
		}, BoltFile},
		"newest snapshot lost": {func(t *testing.T, dir string) {
			require.NoError(t, os.RemoveAll(filepath.Join(dir, SnapshotDir)))
		}, SegmentDir + ": entry 1: log not found"},
		"segments lost": {func(t *testing.T, dir string) {
			require.NoError(t, os.RemoveAll(filepath.Join(dir, SegmentDir)))
		}, SegmentDir},
		"newest snapshot without description": {func(t *testing.T, dir string) {
			metas, err := filepath.Glob(filepath.Join(dir, SnapshotDir, "*", "meta.json"))
			require.NoError(t, err)
			require.Len(t, metas, 1)
			require.NoError(t, os.WriteFile(metas[0], []byte("{"), 0o600))
		}, SnapshotDir + "/2-40-"},
		"newest snapshot without state": {func(t *testing.T, dir string) {
			states, err := filepath.Glob(filepath.Join(dir, SnapshotDir, "*", stateFile))
			require.NoError(t, err)
			require.Len(t, states, 1)
			require.NoError(t, os.Remove(states[0]))
		}, SnapshotDir + "/2-40-"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			s := mustOpenStores(t, dir)
			fillStores(t, s, 1, 50)
			snapshot(t, s, 40)
			require.NoError(t, s.Log.DeleteRange(1, 30))
			require.NoError(t, s.Close())
			test.damage(t, dir)
			_, err := openTestStores(t, dir)
			require.ErrorIs(t, err, ErrDamaged)
			assert.ErrorContains(t, err, filepath.Join(dir, test.file))
		})
	}
}

func TestAFlippedBitInAnEntryIsRefused(t *testing.T) {
	dir := t.TempDir()
	s := mustOpenStores(t, dir)
	fillStores(t, s, 1, 5)
	require.NoError(t, s.Close())
	path := filepath.Join(dir, SegmentDir, "00000000000000000001-0000000000000000.wal")
	file, err := os.ReadFile(path)
	require.NoError(t, err)
	file[bytes.Index(file, []byte("data of entry 3"))] ^= 1
	require.NoError(t, os.WriteFile(path, file, 0o600))
	_, err = openTestStores(t, dir)
	require.ErrorIs(t, err, ErrDamaged)
	require.ErrorContains(t, err, path+": entry 3: checksum does not match")
}

// Raft itself would go back to an older snapshot, and then find a hole in its log.
func TestADamagedSnapshotEndsTheProcess(t *testing.T) {
	dir := t.TempDir()
	s := mustOpenStores(t, dir)
	fillStores(t, s, 1, 50)
	snapshot(t, s, 40)
	require.NoError(t, s.Close())
	states, err := filepath.Glob(filepath.Join(dir, SnapshotDir, "*", "state.bin"))
	require.NoError(t, err)
	require.Len(t, states, 1)
	require.NoError(t, os.WriteFile(states[0], []byte("stAte"), 0o600))

	var fatal error
	s, err = Options{}.Open(dir, nil, func(err error) { fatal = err }, hclog.NewNullLogger())
	require.NoError(t, err)
	defer s.Close()
	listed, err := s.Snapshots.List()
	require.NoError(t, err)
	done := make(chan struct{})
	go func() {
		defer close(done)
		_, _, _ = s.Snapshots.Open(listed[0].ID)
		assert.Fail(t, "went on")
	}()
	<-done
	require.ErrorIs(t, fatal, ErrDamaged)
	require.ErrorContains(t, fatal, "open snapshot "+listed[0].ID+" in "+dir)
}

// TestAYoungLogThatIsLostIsNotBegunAnew uses a directory without snapshots, in which only other files show that
// there was a log.
func TestAYoungLogThatIsLostIsNotBegunAnew(t *testing.T) {
	dir := t.TempDir()
	s := mustOpenStores(t, dir)
	fillStores(t, s, 1, 5)
	require.NoError(t, s.Close())
	require.NoError(t, os.Remove(filepath.Join(dir, BoltFile)))
	_, err := Options{}.Open(dir, nil, func(err error) { t.Error(err) }, hclog.NewNullLogger())
	require.ErrorIs(t, err, ErrDamaged)
	require.NoFileExists(t, filepath.Join(dir, BoltFile))
}

// A snapshot arrives twice, because an answer was lost. At the next snapshot the process dies before the oldest is removed.
func TestADirectoryOpensAfterARepeatedSnapshotAndACrash(t *testing.T) {
	dir, aside := t.TempDir(), t.TempDir()
	s := mustOpenStores(t, dir)
	snapshot(t, s, 40)
	require.NoError(t, os.CopyFS(aside, os.DirFS(filepath.Join(dir, SnapshotDir))))
	time.Sleep(2 * time.Millisecond) // names differ by their milliseconds
	snapshot(t, s, 40)
	fillStores(t, s, 41, 50)
	snapshot(t, s, 50)
	require.NoError(t, s.Close())
	require.NoError(t, os.CopyFS(filepath.Join(dir, SnapshotDir), os.DirFS(aside)))

	_, err := InspectSnapshots(dir)
	require.NoError(t, err, "serve --check")
	require.NoError(t, mustOpenStores(t, dir).Close())
}

// The reads are those of raft's oldestLog, whose goroutine outlives Shutdown.
func TestReadingTheLogWhileItClosesIsNotFatal(t *testing.T) {
	dir := t.TempDir()
	s := mustOpenStores(t, dir)
	fillStores(t, s, 1, 3)
	require.NoError(t, s.Close())
	s = mustOpenStores(t, dir) // with an empty cache

	done := make(chan struct{})
	go func() {
		defer close(done)
		var err error
		for err == nil {
			if _, err = s.Log.FirstIndex(); err == nil {
				err = s.Log.GetLog(1, new(raft.Log))
			}
		}
		_, err = s.Log.FirstIndex()
		assert.ErrorIs(t, err, raft.ErrLogNotFound)
		assert.ErrorIs(t, s.Log.GetLog(2, new(raft.Log)), raft.ErrLogNotFound)
	}()
	assert.NoError(t, s.Close())
	<-done
}
