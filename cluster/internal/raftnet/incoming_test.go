package raftnet

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestABusyRaftIsAnsweredForOnlyInItsTermAndNotForLong(t *testing.T) {
	const term, electionTimeout = 2, 500 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		_, inner := raft.NewInmemTransport("f")
		_, leader := raft.NewInmemTransportWithTimeout("l", electionTimeout/2)
		leader.Connect("f", inner)
		transport := New(inner, "f", hclog.NewNullLogger())
		transport.Covered, transport.ElectionTimeout = func() uint64 { return 0 }, electionTimeout
		config, store := raft.DefaultConfig(), raft.NewInmemStore()
		config.LocalID, config.Logger = "f", hclog.NewNullLogger()
		r, err := raft.NewRaft(config, new(raft.MockFSM), store, store, raft.NewInmemSnapshotStore(), transport)
		require.NoError(t, err)
		transport.Attach(r)
		beat := func(term uint64) error {
			return leader.AppendEntries("f", "f", &raft.AppendEntriesRequest{RPCHeader: headerOf("l"), Term: term}, new(raft.AppendEntriesResponse))
		}

		snapshot, sender := io.Pipe() // Raft's main loop reads it, and gets nothing
		install := &raft.InstallSnapshotRequest{
			RPCHeader: headerOf("l"), SnapshotVersion: 1, Term: term, LastLogIndex: 9, LastLogTerm: term, Size: 5,
			Configuration: raft.EncodeConfiguration(raft.Configuration{}),
		}
		go func() { _ = leader.InstallSnapshot("f", "f", install, new(raft.InstallSnapshotResponse), snapshot) }()
		synctest.Wait()
		assert.NoError(t, beat(term))
		assert.Error(t, beat(term-1), "a deposed leader")
		transport.Mute(true)
		assert.Error(t, beat(term), "the disk hangs")
		transport.Mute(false)
		assert.NoError(t, beat(term))
		time.Sleep(2 * electionTimeout)
		assert.Error(t, beat(term), "Raft is stuck")

		sender.Close()
		synctest.Wait()
		require.NoError(t, r.Shutdown().Error())
		time.Sleep(10 * electionTimeout) // the call of the snapshot times out
	})
}
