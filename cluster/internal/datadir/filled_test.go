package datadir

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/internal/raftstore"
)

func openStores(t testing.TB, dir string) *raftstore.Stores {
	t.Helper()
	s, err := raftstore.Options{}.Open(dir, nil, func(err error) { t.Error(err) }, hclog.NewNullLogger())
	require.NoError(t, err)
	return s
}

// storeEntries writes entries first to last of term 2, and the term.
func storeEntries(t testing.TB, s *raftstore.Stores, first, last uint64) {
	t.Helper()
	for index := first; index <= last; index++ {
		require.NoError(t, s.Log.StoreLog(&raft.Log{Index: index, Term: 2, Data: fmt.Appendf(nil, "data of entry %d", index)}))
	}
	require.NoError(t, s.Stable.SetUint64([]byte(raftstore.KeyCurrentTerm), 2))
}

// storeSnapshot writes a snapshot that ends at index, in term 2.
func storeSnapshot(t testing.TB, s *raftstore.Stores, index uint64) {
	t.Helper()
	sink, err := s.Snapshots.Create(raft.SnapshotVersionMax, index, 2, raft.Configuration{}, 1, nil)
	require.NoError(t, err)
	_, err = sink.Write([]byte("state"))
	require.NoError(t, err)
	require.NoError(t, sink.Close())
}

// filledDir returns the data directory of node-2, which has stopped, with the incarnation A.
func filledDir(t testing.TB, entries uint64) string {
	t.Helper()
	dir := t.TempDir()
	s := openStores(t, dir)
	require.NoError(t, s.Claim(dir, "node-2"))
	storeEntries(t, s, 1, entries)
	require.NoError(t, s.Log.DeleteRange(1, entries/3))
	storeSnapshot(t, s, entries/2)
	require.NoError(t, s.Close())
	require.NoError(t, os.WriteFile(filepath.Join(dir, incarnationFile), []byte("A\n"), 0o600))
	return dir
}
