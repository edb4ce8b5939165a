package raftstore

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// mustOpenUnmigrated keeps the log of a new directory in the bolt file, as older versions do.
func mustOpenUnmigrated(t testing.TB, dir string) *Stores {
	t.Helper()
	s, err := OpenUnmigrated(dir, func(err error) { t.Error(err) }, hclog.NewNullLogger())
	require.NoError(t, err)
	return s
}

func TestAMigrationSurvivesACrashAtEachStep(t *testing.T) {
	dir := t.TempDir()
	s := mustOpenUnmigrated(t, dir)
	require.NoError(t, s.Claim(dir, "node-1"))
	fillStores(t, s, 1, 10)
	for index := range uint64(6) {
		require.NoError(t, s.Log.StoreLog(&raft.Log{Index: 11 + index, Term: 2, Data: make([]byte, SegmentBytes/4)}))
	}
	content := contentOf(t, s)
	require.NoError(t, s.Close())
	path := filepath.Join(dir, BoltFile)
	old, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NoError(t, mustOpenStores(t, dir).Close())
	segments, err := filepath.Glob(filepath.Join(dir, SegmentDir, "*"))
	require.NoError(t, err)
	require.Len(t, segments, 2)

	for step, undo := range map[string]func() error{
		"before the rename":        func() error { return nil },
		"amid a segment":           func() error { return os.Truncate(segments[1], 1000) },
		"between two segments":     func() error { return os.Remove(segments[1]) },
		"before the first segment": func() error { return os.RemoveAll(filepath.Dir(segments[0])) },
		"amid the new bolt file":   func() error { return os.Truncate(path+unfinishedBolt, 100) },
	} {
		require.NoError(t, unseal(path))
		require.NoError(t, os.Rename(path, path+unfinishedBolt))
		require.NoError(t, os.WriteFile(path, old, 0o600))
		require.NoError(t, undo())
		for _, open := range []func(testing.TB, string) *Stores{mustOpenUnmigrated, mustOpenStores, mustOpenStores} {
			s := open(t, dir)
			assert.Equal(t, content, contentOf(t, s), step)
			require.NoError(t, s.Close())
		}
	}
}

func TestAMigrationDropsTheEntriesBeforeAGap(t *testing.T) {
	dir := t.TempDir()
	s := mustOpenUnmigrated(t, dir)
	fillStores(t, s, 1, 3)
	fillStores(t, s, 8, 12)
	snapshot(t, s, 10)
	require.NoError(t, s.Close())
	s = mustOpenStores(t, dir)
	defer s.Close()
	assert.Contains(t, contentOf(t, s), "8-12 ")
}

// verifyEntries is the check that every older version makes at its start.
func TestOlderVersionsRefuseALogInSegments(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, mustOpenStores(t, dir).Close())
	path := filepath.Join(dir, BoltFile)
	bolt, err := open(path)
	require.NoError(t, err)
	defer bolt.Close()
	assert.ErrorIs(t, verifyEntries(path, bolt, nil), ErrDamaged)
	assert.ErrorIs(t, verifyEntries(path, bolt, &raft.SnapshotMeta{Index: 40}), ErrDamaged)
}
