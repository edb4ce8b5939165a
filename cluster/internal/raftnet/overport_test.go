package raftnet

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Three raft nodes over the real peer port elect, replicate, and stop without leaving a goroutine behind.
func TestRaftRunsOverThePeerPort(t *testing.T) {
	var servers []raft.Server
	ports := openPorts(t, "a", "b", "c")
	for id := range ports {
		servers = append(servers, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(id)})
	}
	machines := make(map[string]*raft.MockFSM)
	nodes := make(map[string]*raft.Raft)
	for id, port := range ports {
		inner := Network(port, anyIncarnation, hclog.NewNullLogger())
		transport := New(inner, raft.ServerID(id), hclog.NewNullLogger())
		store := raft.NewInmemStore()
		snapshots := raft.NewInmemSnapshotStore()
		config := raftConfig(raft.ServerID(id))
		require.NoError(t, raft.BootstrapCluster(config, store, store, snapshots, transport,
			raft.Configuration{Servers: servers}))
		machines[id] = &raft.MockFSM{}
		var err error
		nodes[id], err = raft.NewRaft(config, machines[id], store, store, snapshots, transport)
		require.NoError(t, err)
		transport.Attach(nodes[id])
	}
	large := bytes.Repeat([]byte("x"), 2<<20)
	require.Eventually(t, func() bool {
		for _, node := range nodes {
			if node.State() == raft.Leader && node.Apply(large, time.Second).Error() == nil {
				return true
			}
		}
		return false
	}, 30*time.Second, 5*time.Millisecond)
	require.Eventually(t, func() bool {
		return !slices.ContainsFunc([]string{"a", "b", "c"}, func(id string) bool { return len(machines[id].Logs()) == 0 })
	}, 30*time.Second, 5*time.Millisecond)
	for _, node := range nodes {
		_, leader := node.LeaderWithID()
		assert.Contains(t, []raft.ServerID{"a", "b", "c"}, leader)
	}
	for _, node := range nodes {
		require.NoError(t, node.Shutdown().Error())
	}
}

func anyIncarnation(string) (string, bool) { return "", true }

func TestACallTakesNoConnectionToAFormerIncarnation(t *testing.T) {
	ports := openPorts(t, "a", "b")
	incarnation, started := "", false
	caller := Network(ports["a"], func(string) (string, bool) { return incarnation, started }, hclog.NewNullLogger())
	defer caller.Close()
	called := Network(ports["b"], anyIncarnation, hclog.NewNullLogger())
	defer called.Close()
	called.SetHeartbeatHandler(func(call raft.RPC) { call.Respond(new(raft.AppendEntriesResponse), nil) })
	call := func() error {
		return caller.AppendEntries("b", "b", &raft.AppendEntriesRequest{RPCHeader: headerOf("a"), Term: 1}, new(raft.AppendEntriesResponse))
	}
	require.ErrorContains(t, call(), "still starting")
	started = true
	require.NoError(t, call())
	incarnation = "of a replacement"
	require.Error(t, call())
}
