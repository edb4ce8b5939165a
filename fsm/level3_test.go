package fsm

import (
	"fmt"
	"os"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// testdata/level3 has one log entry for each phase of a move, and the snapshot after each. The files never change.
func TestLogAndSnapshotsOfLevel3AreRead(t *testing.T) {
	copied := version{Key{"leases", "ns", "a"}, "uid", 70, 50, "from etcd"}
	renewed := version{copied.key, "uid", 1e12 + 1, 50, "renewed"}
	m := New(Options{})
	for i, want := range []struct {
		move  Move
		lease version
	}{
		{Move{Phase: Relay, Epoch: 1, Cursor: 90, Last: 70, Candidates: true, LastCandidate: 80, Returned: 1800000000, Skipped: "/key", Revision: 1001}, copied},
		{Move{Phase: Own, Epoch: 1, Cursor: 91, Last: 70, Base: 1e12, Revision: 1e12}, renewed},
		{Move{Phase: Leaving, Epoch: 1, Cursor: 91, Last: 70, Base: 1e12, Revision: 1e12 + 2}, renewed},
		{Move{Phase: Away, Epoch: 2, Revision: 1e12 + 3}, version{}},
	} {
		entry, err := os.ReadFile(fmt.Sprintf("testdata/level3/%d.entry", i+1))
		require.NoError(t, err)
		m.Apply(&raft.Log{Index: uint64(i + 1), Term: 1, Type: raft.LogCommand, Data: entry})
		snapshot, err := os.ReadFile(fmt.Sprintf("testdata/level3/%d.snapshot", i+1))
		require.NoError(t, err)
		for _, read := range []*Machine{m, restored(t, Options{}, snapshot)} {
			assert.EqualValues(t, LevelMove, read.Level())
			assert.Equal(t, want.move, read.State().Move())
			assert.Equal(t, want.lease, versionOf(read.State().Get(copied.key)))
		}
	}
}
