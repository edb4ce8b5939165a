package datadir

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/internal/raftstore"
)

// The second process must not touch anything: the first one may be writing a snapshot.
func TestADirectoryIsOfOneProcess(t *testing.T) {
	dir := t.TempDir()
	unlock, err := lock(dir)
	require.NoError(t, err)
	unfinished := filepath.Join(dir, raftstore.SnapshotDir, "2-49-1.tmp")
	require.NoError(t, os.MkdirAll(unfinished, 0o700))

	_, err = Open(t.Context(), dir, "a", func(reason error) { t.Error(reason) })
	require.ErrorIs(t, err, errInUse)
	require.DirExists(t, unfinished)
	require.NoFileExists(t, filepath.Join(dir, incarnationFile))

	require.NoError(t, unlock())
	unlock, err = lock(dir)
	require.NoError(t, err)
	require.NoError(t, unlock())
}
