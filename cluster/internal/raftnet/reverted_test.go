package raftnet

import (
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/internal/lineage"
)

func TestAFollowerNoticesWhatItsLeaderLacks(t *testing.T) {
	entry := func(index uint64, data string) *raft.Log { return &raft.Log{Index: index, Term: 2, Data: []byte(data)} }
	named := func(entry *raft.Log) []byte {
		return summary{entry.Index, []lineage.Point{lineage.PointOf(entry)}}.encode()
	}
	// The follower's log ends with entry 3 of term 2.
	for name, test := range map[string]struct {
		term    uint64
		leader  []byte
		entries []*raft.Log
		storing []*raft.Log
		covered uint64
		lacks   bool
	}{
		"no summary":               {term: 2, leader: []byte("a-leader-with-a-long-name")},
		"same log":                 {term: 2, leader: named(entry(3, "a"))},
		"longer log":               {term: 2, leader: named(entry(4, "b"))},
		"repeated entry":           {term: 2, entries: []*raft.Log{entry(3, "a")}},
		"suffix of an older term":  {term: 3, leader: summary{last: 2}.encode()},
		"shorter log":              {term: 2, leader: summary{last: 2}.encode(), lacks: true},
		"shorter than a snapshot":  {term: 2, leader: summary{last: 2}.encode(), covered: 3, lacks: true},
		"other entry named":        {term: 2, leader: named(entry(3, "b")), lacks: true},
		"other entry sent":         {term: 2, entries: []*raft.Log{entry(3, "b")}, lacks: true},
		"other entry being stored": {term: 2, leader: named(entry(4, "b")), storing: []*raft.Log{entry(4, "a")}, lacks: true},
	} {
		t.Run(name, func(t *testing.T) {
			store := raft.NewInmemStore()
			require.NoError(t, store.StoreLogs([]*raft.Log{entry(1, "a"), entry(2, "a"), entry(3, "a")}))
			require.NoError(t, store.SetUint64([]byte("CurrentTerm"), test.term))
			config := raft.DefaultConfig()
			config.LocalID, config.Logger, config.HeartbeatTimeout, config.ElectionTimeout = "f", hclog.NewNullLogger(), time.Hour, time.Hour
			_, inner := raft.NewInmemTransport("f")
			transport := New(inner, "f", config.Logger)
			transport.Log = store
			transport.Covered = func() uint64 { return test.covered }
			r, err := raft.NewRaft(config, new(raft.MockFSM), store, store, raft.NewInmemSnapshotStore(), transport)
			require.NoError(t, err)
			defer func() { require.NoError(t, r.Shutdown().Error()) }()
			transport.Attach(r)
			require.NoError(t, store.DeleteRange(1, test.covered))
			err = transport.checkEntries(&raft.AppendEntriesRequest{Term: test.term, Entries: test.storing})
			require.NoError(t, err)

			require.Equal(t, test.lacks, transport.leaderLacks(&raft.AppendEntriesRequest{Term: test.term, Leader: test.leader, Entries: test.entries}))
		})
	}
}
