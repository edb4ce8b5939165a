package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/internal/raftstore"
)

func TestInspectFindsWhatAStartWouldRefuseAndChangesNothing(t *testing.T) {
	for name, c := range map[string]struct {
		spoil func(t *testing.T, dir string)
		says  string
	}{
		"whole": {func(*testing.T, string) {}, ""},
		"log without a sum": {func(t *testing.T, dir string) {
			require.NoError(t, os.Remove(filepath.Join(dir, raftstore.BoltFile+".sum")))
		}, ""},
		"unfinished snapshot": {func(t *testing.T, dir string) {
			require.NoError(t, os.Mkdir(filepath.Join(dir, raftstore.SnapshotDir, "9-9-9.tmp"), 0o700))
		}, ""},
		"empty": {func(t *testing.T, dir string) {
			require.NoError(t, errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o700)))
		}, ""},
		"no log": {func(t *testing.T, dir string) { require.NoError(t, os.Remove(filepath.Join(dir, raftstore.BoltFile))) }, "raft.db is missing although there are snapshots"},
		"no log and no snapshot": {func(t *testing.T, dir string) {
			require.NoError(t, errors.Join(os.Remove(filepath.Join(dir, raftstore.BoltFile)), os.RemoveAll(filepath.Join(dir, raftstore.SnapshotDir))))
		}, "raft.db is missing although its checksum file exists"},
		"no name":             {func(t *testing.T, dir string) { require.NoError(t, os.Remove(filepath.Join(dir, incarnationFile))) }, "incarnation is missing"},
		"damaged log":         {func(t *testing.T, dir string) { flip(t, filepath.Join(dir, raftstore.BoltFile)) }, raftstore.BoltFile},
		"damaged snapshot":    {func(t *testing.T, dir string) { flip(t, filepath.Join(dir, raftstore.SnapshotDir, "*", "state.bin")) }, "state.bin"},
		"damaged description": {func(t *testing.T, dir string) { flip(t, filepath.Join(dir, raftstore.SnapshotDir, "*", "meta.json")) }, "meta.json"},
		"found to differ": {func(t *testing.T, dir string) {
			require.NoError(t, os.WriteFile(filepath.Join(dir, differsFile), []byte("x"), 0o600))
		}, "differs"},
		"prepared for another ID": {func(t *testing.T, dir string) { require.NoError(t, (&Rejoin{ID: "node-1"}).write(dir)) }, "prepared for node node-1"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filledDir(t, 30)
			c.spoil(t, dir)
			before := listing(t, dir)
			inUse, err := Inspect(dir, "node-2")
			assert.False(t, inUse)
			assert.Equal(t, before, listing(t, dir))
			if c.says == "" {
				assert.NoError(t, err)
				return
			}
			assert.ErrorContains(t, err, c.says)
		})
	}
}

func TestInspectLeavesADirectoryAloneThatIsInUse(t *testing.T) {
	dir := filledDir(t, 5)
	unlock, err := lock(dir)
	require.NoError(t, err)
	inUse, err := Inspect(dir, "node-2")
	require.NoError(t, err)
	assert.True(t, inUse)
	require.NoError(t, unlock())
	_, err = Inspect(dir, "node-7")
	assert.ErrorContains(t, err, "holds the data of node node-2")
}

// flip changes a byte in the middle of a file.
func flip(t *testing.T, pattern string) {
	found, err := filepath.Glob(pattern)
	require.NoError(t, err)
	require.NotEmpty(t, found)
	path := found[len(found)-1]
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	data[len(data)/2] ^= 1
	require.NoError(t, os.WriteFile(path, data, 0o600))
}

func listing(t *testing.T, dir string) (all []string) {
	require.NoError(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		require.NoError(t, err)
		info, err := entry.Info()
		all = append(all, fmt.Sprint(path, info.Mode(), info.Size(), info.ModTime()))
		return err
	}))
	return all
}
