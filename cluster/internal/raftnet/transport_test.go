package raftnet

import (
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestMutedCallsFailAtOnceAndWriteNothing(t *testing.T) {
	_, wire := raft.NewInmemTransport("a")
	_, peer := raft.NewInmemTransport("b")
	wire.Connect("b", peer)
	transport := New(wire, "a", hclog.NewNullLogger())
	defer transport.Close()

	transport.Mute(true)
	append := raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 1, PrevLogTerm: 1}
	assert.ErrorIs(t, transport.AppendEntries("b", "b", &append, &raft.AppendEntriesResponse{}), errMuted)
	assert.ErrorIs(t, transport.AppendEntries("b", "b", &raft.AppendEntriesRequest{Term: 1}, &raft.AppendEntriesResponse{}), errMuted)
	assert.ErrorIs(t, transport.Probe("b", append), errMuted)
	assert.ErrorIs(t, transport.RequestVote("b", "b", &raft.RequestVoteRequest{}, &raft.RequestVoteResponse{}), errMuted)
	assert.ErrorIs(t, transport.RequestPreVote("b", "b", &raft.RequestPreVoteRequest{}, &raft.RequestPreVoteResponse{}), errMuted)
	assert.ErrorIs(t, transport.TimeoutNow("b", "b", &raft.TimeoutNowRequest{}, &raft.TimeoutNowResponse{}), errMuted)
	assert.ErrorIs(t, transport.InstallSnapshot("b", "b", &raft.InstallSnapshotRequest{}, &raft.InstallSnapshotResponse{}, nil), errMuted)
	_, err := mutedReader{transport, nil}.Read(nil)
	assert.ErrorIs(t, err, errMuted)
	select {
	case rpc := <-peer.Consumer():
		assert.Fail(t, "something was written", "%T", rpc.Command)
	default:
	}
}

// A deposed leader may have read a call from a log that the next leader was overwriting.
func TestACallOfAFormerTermIsNotSent(t *testing.T) {
	_, wire := raft.NewInmemTransport("a")
	transport := New(wire, "a", hclog.NewNullLogger())
	store := raft.NewInmemStore()
	require.NoError(t, store.SetUint64([]byte("CurrentTerm"), 3))
	node, err := raft.NewRaft(raftConfig("a"), &raft.MockFSM{}, store, store, raft.NewInmemSnapshotStore(), transport)
	require.NoError(t, err)
	defer func() { require.NoError(t, node.Shutdown().Error()) }()
	transport.Attach(node)

	assert.ErrorIs(t, transport.InstallSnapshot("b", "b", &raft.InstallSnapshotRequest{Term: 2}, &raft.InstallSnapshotResponse{}, nil), errFormerTerm)
	assert.ErrorIs(t, transport.AppendEntries("b", "b", &raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 1}, &raft.AppendEntriesResponse{}), errFormerTerm)
	assert.NotErrorIs(t, transport.Probe("b", raft.AppendEntriesRequest{Term: 3}), errFormerTerm)
}

func TestRaftGetsNoPipeline(t *testing.T) {
	_, wire := raft.NewInmemTransport("a")
	transport := New(wire, "a", hclog.NewNullLogger())
	defer transport.Close()
	_, err := transport.AppendEntriesPipeline("b", "b")
	assert.Same(t, raft.ErrPipelineReplicationNotSupported, err, "raft compares the error itself")
}
