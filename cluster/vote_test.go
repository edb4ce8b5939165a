package cluster

import (
	"fmt"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/internal/raftnet"
	"github.com/leasehold/leasehold/cluster/internal/raftstore"
)

// voter is a running raft node that candidates ask for votes.
type voter struct {
	t    *testing.T
	raft *raft.Raft
	wire *raft.InmemTransport
}

// newVoter starts node v on a stable store, behind the guards. Its log ends at index 3 of term 2, or where the given one ends.
func newVoter(t *testing.T, stable raft.StableStore) *voter {
	_, wire := raft.NewInmemTransport("v")
	log := raft.NewInmemStore()
	servers := raft.Configuration{Servers: []raft.Server{{ID: "v", Address: "v"}, {ID: "a", Address: "a"}, {ID: "b", Address: "b"}}}
	require.NoError(t, log.StoreLogs([]*raft.Log{
		{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(servers)},
		{Index: 2, Term: 2, Type: raft.LogNoop},
		{Index: 3, Term: 2, Type: raft.LogNoop},
	}))
	stores, err := raftstore.Options{}.Guard(log, stable, raft.NewInmemSnapshotStore(), "memory", nil, func(err error) { t.Error(err) })
	require.NoError(t, err)
	config := trioConfig("v")
	config.HeartbeatTimeout, config.ElectionTimeout, config.LeaderLeaseTimeout = 1e12, 1e12, 1e12 // it never stands for election itself
	node, err := raft.NewRaft(config, &recordingFSM{}, stores.Log, stores.Stable, stores.Snapshots, wire)
	require.NoError(t, err)
	return &voter{t, node, wire}
}

// asks reports whether v gives its vote in a term to the candidate behind a transport.
func (v *voter) asks(candidate *raftnet.Transport, localAddr raft.ServerAddress, term, lastIndex, lastTerm uint64) bool {
	id := raft.ServerID(candidate.LocalAddr())
	// The same header as raft's.
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id),
		Addr: candidate.EncodePeer(id, localAddr)}
	request := &raft.RequestVoteRequest{RPCHeader: header, Term: term, LastLogIndex: lastIndex, LastLogTerm: lastTerm}
	var resp raft.RequestVoteResponse
	require.NoError(v.t, candidate.RequestVote("v", "v", request, &resp))
	return resp.Granted
}

func (v *voter) candidate(id raft.ServerID) *raftnet.Transport {
	_, wire := raft.NewInmemTransport(raft.ServerAddress(id))
	wire.Connect("v", v.wire)
	return raftnet.New(wire, id, hclog.NewNullLogger())
}

func (v *voter) stop() { require.NoError(v.t, v.raft.Shutdown().Error()) }

// Raft compares votes by the candidate's address. With real addresses, node b at a's former address would get the vote
// that a has got already.
func TestAVoteDoesNotFollowAnAddressToAnotherNode(t *testing.T) {
	v := newVoter(t, raft.NewInmemStore())
	defer v.stop()
	require.True(t, v.asks(v.candidate("a"), "10.0.0.1:7000", 5, 3, 2))
	assert.True(t, v.asks(v.candidate("a"), "10.0.0.2:7000", 5, 3, 2), "asked again")
	assert.False(t, v.asks(v.candidate("b"), "10.0.0.1:7000", 5, 3, 2), "a second vote in one term")
}

// If a node dies between the two writes of raft's vote, it would vote in the new term for the candidate of its former
// vote, without a look at that candidate's log.
func TestACrashWhileVotingGivesNoVoteUnchecked(t *testing.T) {
	for survive := range 8 {
		t.Run(fmt.Sprintf("%d writes survive", survive), func(t *testing.T) {
			disk := raft.NewInmemStore()
			v := newVoter(t, disk)
			require.True(t, v.asks(v.candidate("a"), "a", 4, 3, 2))
			v.stop()

			v = newVoter(t, &cutStable{disk, survive})
			v.asks(v.candidate("b"), "b", 5, 3, 2)
			v.stop()

			v = newVoter(t, disk)
			defer v.stop()
			assert.False(t, v.asks(v.candidate("a"), "a", 5, 1, 1), "a's log lacks what v has")
		})
	}
}

// cutStable loses all writes after the first few, as if the process had died.
type cutStable struct {
	*raft.InmemStore
	survive int
}

func (s *cutStable) Set(key, value []byte) error {
	if s.survive--; s.survive < 0 {
		return nil
	}
	return s.InmemStore.Set(key, value)
}

func (s *cutStable) SetUint64(key []byte, value uint64) error {
	if s.survive--; s.survive < 0 {
		return nil
	}
	return s.InmemStore.SetUint64(key, value)
}
