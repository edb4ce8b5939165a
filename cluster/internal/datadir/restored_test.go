package datadir

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/backup"
	"github.com/leasehold/leasehold/cluster/durable"
	"github.com/leasehold/leasehold/fsm"
)

func restoreAt(dir string, revision uint64) error {
	return Restore(dir, fsm.New(fsm.Options{}).State(), revision, backup.Manifest{})
}

func namesIn(t *testing.T, dir string) (names []string) {
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	for _, entry := range entries {
		names = append(names, entry.Name())
	}
	return names
}

func TestOfOverlappingRestoresOnlyOneSucceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		unlock, err := lock(dir)
		require.NoError(t, err)
		require.ErrorContains(t, restoreAt(dir, 4000), "in use by another process")

		first, second := make(chan error), make(chan error)
		go func() { first <- restoreAt(dir, 5000) }()
		go func() { second <- restoreAt(dir, 6000) }()
		synctest.Wait() // both have found the directory empty, and wait for the lock
		require.NoError(t, unlock())
		results := map[uint64]error{5000: <-first, 6000: <-second}

		state, err := restored(dir)
		require.NoError(t, err)
		require.NotNil(t, state)
		for revision, err := range results {
			if revision == state.Revision() {
				assert.NoError(t, err)
			} else {
				assert.ErrorContains(t, err, "not empty")
			}
		}
	})
}

func TestAnInterruptedRestoreCanBeRepeated(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{restoredFile, restoringFile} {
		file, err := durable.Create(filepath.Join(dir, name))
		require.NoError(t, err)
		require.NoError(t, file.Finish())
	}
	for _, name := range []string{lockFile, "restored.tmp", "restoring.tmp"} { // the last two are those of v0.7.0
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), nil, 0o600))
	}
	require.NoError(t, restoreAt(dir, 5000))
	assert.Equal(t, []string{lockFile, restoredFile}, namesIn(t, dir))
}

func TestARestoreLeavesAMistakenDirectoryAsItWas(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "notes.tmp"), nil, 0o600))
	require.ErrorContains(t, restoreAt(dir, 5000), "not empty")
	assert.Equal(t, []string{"notes.tmp"}, namesIn(t, dir))
}
