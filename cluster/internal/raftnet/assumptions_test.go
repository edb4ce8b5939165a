package raftnet

import (
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestRaftLibrariesHaveTheReviewedVersions(t *testing.T) {
	modules, err := os.ReadFile("../../../go.mod")
	require.NoError(t, err)
	for _, module := range []string{"github.com/hashicorp/raft v1.8.0", "github.com/hashicorp/raft-wal v0.4.1"} {
		assert.Contains(t, string(modules), "\t"+module+"\n", "review docs/internals/raft-library.md before changing this version")
	}
}

// pair is a real Raft node "a" and the transport of the only other voter "b", which the test plays.
type pair struct {
	node      *raft.Raft
	transport *Transport
	peer      *raft.InmemTransport
}

func newPair(t *testing.T, store *observedStore, entries ...*raft.Log) pair {
	_, wire := raft.NewInmemTransport("a")
	_, peer := raft.NewInmemTransport("b")
	wire.Connect("b", peer)
	peer.Connect("a", wire)
	transport, config, snapshots := New(wire, "a", hclog.NewNullLogger()), raftConfig("a"), raft.NewInmemSnapshotStore()
	transport.ElectionTimeout, transport.Covered = config.ElectionTimeout, func() uint64 { return 0 }
	store.InmemStore = raft.NewInmemStore()
	servers := raft.Configuration{Servers: []raft.Server{{ID: "a", Address: "a"}, {ID: "b", Address: "b"}}}
	require.NoError(t, raft.BootstrapCluster(config, store, store, snapshots, transport, servers))
	require.NoError(t, store.StoreLogs(entries))
	node, err := raft.NewRaft(config, &raft.MockFSM{}, store, transport.Stable(store), snapshots, transport)
	require.NoError(t, err)
	transport.Attach(node)
	t.Cleanup(func() { require.NoError(t, node.Shutdown().Error()) })
	return pair{node, transport, peer}
}

// observedStore calls a function before each change of the log or the vote.
type observedStore struct {
	*raft.InmemStore
	before atomic.Pointer[func(operation string)]
}

func (s *observedStore) observe(operation string) {
	if before := s.before.Load(); before != nil {
		(*before)(operation)
	}
}

func (s *observedStore) StoreLogs(entries []*raft.Log) error {
	s.observe("append")
	return s.InmemStore.StoreLogs(entries)
}

func (s *observedStore) DeleteRange(first, last uint64) error {
	s.observe("truncate")
	return s.InmemStore.DeleteRange(first, last)
}

func (s *observedStore) Set(key, value []byte) error {
	s.observe("vote")
	return s.InmemStore.Set(key, value)
}

func TestRaftCountsOnlyTheEntriesOfATrimmedAppend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		large := make([]byte, maxAppendBytes)
		p := newPair(t, new(observedStore), &raft.Log{Index: 2, Term: 1, Data: large}, &raft.Log{Index: 3, Term: 1, Data: large},
			&raft.Log{Index: 4, Term: 1, Data: large})
		held := uint64(1)
		for deadline := time.Now().Add(time.Minute); held < 5; { // entry 5 is the leader's no-op
			require.True(t, time.Now().Before(deadline), "replication is stuck")
			call := <-p.peer.Consumer()
			synctest.Wait()
			require.LessOrEqual(t, p.node.CommitIndex(), held, "committed an entry that was not sent")
			switch req := call.Command.(type) {
			case *raft.RequestPreVoteRequest:
				call.Respond(&raft.RequestPreVoteResponse{Term: req.Term, Granted: true}, nil)
			case *raft.RequestVoteRequest:
				call.Respond(&raft.RequestVoteResponse{Term: req.Term, Granted: true}, nil)
			case *raft.AppendEntriesRequest:
				commands := slices.DeleteFunc(slices.Clone(req.Entries), func(e *raft.Log) bool { return e.Type != raft.LogCommand })
				require.LessOrEqual(t, len(commands), 1, "the append was not trimmed")
				fits := req.PrevLogEntry <= held
				if fits {
					held = max(held, end(req))
				}
				call.Respond(&raft.AppendEntriesResponse{Term: req.Term, LastLog: held, Success: fits}, nil)
			}
		}
		synctest.Wait()
		assert.EqualValues(t, 5, p.node.CommitIndex())
	})
}

func TestRaftRaisesItsTermBeforeItChangesItsLogOrVotes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := new(observedStore)
		p := newPair(t, store, &raft.Log{Index: 2, Term: 1})
		var operations []string
		expectOver := func(term uint64) {
			check := func(operation string) {
				operations = append(operations, operation)
				assert.ErrorIs(t, p.transport.Probe("b", raft.AppendEntriesRequest{Term: term}), errFormerTerm, operation)
			}
			store.before.Store(&check)
		}
		expectOver(1)
		require.NoError(t, p.peer.AppendEntries("a", "a", &raft.AppendEntriesRequest{
			RPCHeader: headerOf("b"), Term: 2, PrevLogEntry: 1, PrevLogTerm: 1, Entries: []*raft.Log{{Index: 2, Term: 2}},
		}, new(raft.AppendEntriesResponse)))
		expectOver(2)
		require.NoError(t, p.peer.RequestVote("a", "a", &raft.RequestVoteRequest{
			RPCHeader: headerOf("b"), Term: 3, LastLogIndex: 2, LastLogTerm: 2,
		}, new(raft.RequestVoteResponse)))
		assert.Equal(t, []string{"truncate", "append", "vote"}, operations)
	})
}

func TestAFollowerVotesAsSoonAsItsLeaderHasBeenSilentForATimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, new(observedStore))
		require.NoError(t, p.peer.AppendEntries("a", "a", &raft.AppendEntriesRequest{RPCHeader: headerOf("leader"), Term: 1}, new(raft.AppendEntriesResponse)))
		for _, want := range []bool{false, true} {
			time.Sleep(p.transport.ElectionTimeout / 2)
			var preVote raft.RequestPreVoteResponse
			require.NoError(t, p.peer.RequestPreVote("a", "a", &raft.RequestPreVoteRequest{RPCHeader: headerOf("b"), Term: 2, LastLogIndex: 1, LastLogTerm: 1}, &preVote))
			assert.Equal(t, want, preVote.Granted)
			var vote raft.RequestVoteResponse
			require.NoError(t, p.peer.RequestVote("a", "a", &raft.RequestVoteRequest{RPCHeader: headerOf("b"), Term: 2, LastLogIndex: 1, LastLogTerm: 1}, &vote))
			assert.Equal(t, want, vote.Granted)
		}
	})
}

func TestRaftStoresATermBeforeItUsesIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := new(observedStore)
		p := newPair(t, store)
		require.NoError(t, p.peer.AppendEntries("a", "a", &raft.AppendEntriesRequest{RPCHeader: headerOf("b"), Term: 7}, new(raft.AppendEntriesResponse)))
		term, err := store.GetUint64([]byte("CurrentTerm"))
		require.NoError(t, err)
		assert.EqualValues(t, 7, term, "reportedStore skipped a new term")
	})
}

// The node is asked to take over, loses the election, and hears from the winner, which then fails.
func TestACandidateVotesAlthoughRaftStillKnowsAFailedLeader(t *testing.T) {
	for name, candidate := range map[string]raft.ServerID{"for a voter": "b", "for a voter whose promotion it has missed": "c"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPair(t, new(observedStore))
				p.askToLead(t)
				require.NoError(t, p.peer.AppendEntries("a", "a", &raft.AppendEntriesRequest{RPCHeader: headerOf("winner"), Term: 2}, new(raft.AppendEntriesResponse)))
				p.transport.Mute(true) // so that its own calls fail at once
				time.Sleep(10 * p.transport.ElectionTimeout)
				_, known := p.node.LeaderWithID()
				require.EqualValues(t, "winner", known, "the library now forgets that leader")
				assert.Empty(t, Leader(p.node))

				var preVote raft.RequestPreVoteResponse
				require.NoError(t, p.peer.RequestPreVote("a", "a", &raft.RequestPreVoteRequest{RPCHeader: headerOf(candidate), Term: 3, LastLogIndex: 2, LastLogTerm: 2}, &preVote))
				assert.True(t, preVote.Granted)
				var vote raft.RequestVoteResponse
				require.NoError(t, p.peer.RequestVote("a", "a", &raft.RequestVoteRequest{RPCHeader: headerOf(candidate), Term: 3, LastLogIndex: 2, LastLogTerm: 2}, &vote))
				assert.True(t, vote.Granted)
			})
		})
	}
}
