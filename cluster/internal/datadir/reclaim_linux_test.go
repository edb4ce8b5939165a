package datadir

import (
	"context"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/internal/raftstore"
)

func TestAStartDoesNotWaitForSpaceThatItsOwnRedundantFilesOccupy(t *testing.T) {
	for name, filler := range map[string]string{
		"unfinished snapshot": "snapshots/2-50-1.tmp/state.bin",
		"unlisted segment":    "segments/unlisted.wal",
		"trailing log":        "another program's file",
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=32m"); err != nil {
				t.Skip("only root can mount a small disk: ", err)
			}
			defer syscall.Unmount(dir, syscall.MNT_DETACH)
			_, err := incarnation(dir)
			require.NoError(t, err)
			s := openStores(t, dir)
			storeEntries(t, s, 1, 10)
			if name == "trailing log" {
				for index := range uint64(16) {
					require.NoError(t, s.Log.StoreLog(&raft.Log{Index: 11 + index, Term: 2, Data: make([]byte, 1<<20)}))
				}
				// This append waits for the rotation. A log that ends in a full segment needs space for the next one to open.
				require.NoError(t, s.Log.StoreLog(&raft.Log{Index: 27, Term: 2}))
				storeSnapshot(t, s, 26)
			}
			require.NoError(t, s.Close())
			path := filepath.Join(dir, filler)
			require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
			require.ErrorIs(t, os.WriteFile(path, make([]byte, 32<<20), 0o600), syscall.ENOSPC)

			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			d, err := Open(ctx, dir, "a", func(reason error) {
				if raftstore.OutOfSpace(reason) {
					cancel()
				}
			})
			require.NoError(t, err)
			defer d.Close()
			require.NoError(t, openStores(t, dir).Close())
		})
	}
}

func TestNothingIsReclaimedFromADirectoryInUse(t *testing.T) {
	dir := t.TempDir()
	unfinished := filepath.Join(dir, "snapshots", "2-50-1.tmp")
	require.NoError(t, os.MkdirAll(unfinished, 0o700))
	unlock, err := lock(dir)
	require.NoError(t, err)
	defer unlock()
	require.ErrorIs(t, reclaim(dir), errInUse)
	require.DirExists(t, unfinished)
}
