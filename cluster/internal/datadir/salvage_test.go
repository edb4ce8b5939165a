package datadir

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/internal/raftstore"
	"github.com/leasehold/leasehold/fsm"
)

func TestSalvageTellsOfADamagedSnapshot(t *testing.T) {
	dir := filledDir(t, 50)
	states, err := filepath.Glob(filepath.Join(dir, raftstore.SnapshotDir, "*", "state.bin"))
	require.NoError(t, err)
	require.Len(t, states, 1)
	require.NoError(t, os.WriteFile(states[0], []byte("stAte"), 0o600))
	_, err = Salvage(dir, hclog.NewNullLogger())
	require.ErrorIs(t, err, raftstore.ErrDamaged)
	require.ErrorContains(t, err, filepath.Base(filepath.Dir(states[0])))
}

// A former leader has installed a snapshot of term 3, and still has its own entries of term 2 after it.
func TestSalvageLeavesOutEntriesThatConflictWithTheSnapshot(t *testing.T) {
	key, session := fsm.Key{Resource: "leases", Namespace: "n", Name: "a"}, fsm.SessionID{1}
	entry := func(index, term uint64, c fsm.Command) *raft.Log {
		c.Session = session
		return &raft.Log{Index: index, Term: term, Data: fsm.AppendCommand([]byte{fsm.EntryHeader}, &c)}
	}
	shared := []*raft.Log{
		entry(1, 2, fsm.Command{Op: fsm.OpOpenSession, Node: "a"}),
		entry(2, 2, fsm.Command{Op: fsm.OpCreate, Seq: 1, Key: key, UID: "u", Object: []byte("first")}),
	}
	dir := t.TempDir()
	stores, err := raftstore.Options{}.Open(dir, nil, func(err error) { t.Error(err) }, hclog.NewNullLogger())
	require.NoError(t, err)
	require.NoError(t, stores.Stable.SetUint64([]byte(raftstore.KeyCurrentTerm), 3))
	require.NoError(t, stores.Log.StoreLogs(append(shared,
		entry(3, 2, fsm.Command{Op: fsm.OpReady}),
		entry(4, 2, fsm.Command{Op: fsm.OpUpdate, Seq: 2, Key: key, Object: []byte("never committed")}))))
	machine := fsm.New(fsm.Options{})
	machine.ApplyBatch(append(shared, entry(3, 3, fsm.Command{Op: fsm.OpUpdate, Seq: 3, Key: key, Object: []byte("acknowledged")})))
	snapshot, err := machine.Snapshot()
	require.NoError(t, err)
	sink, err := stores.Snapshots.Create(raft.SnapshotVersionMax, 3, 3, raft.Configuration{}, 1, &raft.InmemTransport{})
	require.NoError(t, err)
	require.NoError(t, snapshot.Persist(sink))
	require.NoError(t, stores.Close())

	data, err := Salvage(dir, hclog.NewNullLogger())
	require.NoError(t, err)
	object := data.State.Get(key)
	require.Equal(t, "acknowledged", string(object.Data))
}
