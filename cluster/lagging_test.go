package cluster_test

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/cluster/clustertest/skip"
	"github.com/leasehold/leasehold/fsm"
)

// slowClose is a connection that closes 50 ms late, as in a process that is starved of CPU.
type slowClose struct{ net.Conn }

func (c slowClose) Close() error {
	time.Sleep(50 * time.Millisecond)
	return c.Conn.Close()
}

// withheldLog keeps the log from node-2, as a long snapshot does.
type withheldLog struct {
	*raft.NetworkTransport
	behind *atomic.Bool
}

func (o withheldLog) AppendEntries(id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if id == "node-2" && o.behind.Load() && req.PrevLogEntry > 0 {
		return context.DeadlineExceeded
	}
	return o.NetworkTransport.AppendEntries(id, to, req, resp)
}

// withLaggingMember returns five nodes. node-5 was replaced and leads. node-2 follows it, but has not applied the replacement yet.
func withLaggingMember(t *testing.T, joinAt *string, ended chan error) *clustertest.Cluster {
	joins, behind := clustertest.NewNetwork(true), new(atomic.Bool)
	c := clustertest.New(t, 5, clustertest.Options{Memory: true, Logger: hclog.NewNullLogger(), Change: func(config *cluster.Config) {
		id := config.ID
		config.Transport = withheldLog{config.Transport.(*raft.NetworkTransport), behind}
		config.JoinListener, _ = joins.Listen(config.Initial[id], "join")
		config.JoinDial = func(ctx context.Context, at string) (net.Conn, error) {
			time.Sleep(2 * time.Millisecond) // the handshake
			conn, err := joins.Dial(ctx, id, at, "join")
			return slowClose{conn}, err
		}
		config.Exit = func(err error) { ended <- err }
		if *joinAt != "" {
			config.Join = []string{config.Initial[*joinAt]}
		}
	}})
	t.Cleanup(func() { c.Close(); time.Sleep(time.Second) })
	c.WaitReady()
	_, err := c.Node(1).TransferLeadership(longContext(t), "node-1")
	require.NoError(t, err)
	require.NoError(t, c.Node(1).RaiseLevel(longContext(t), fsm.LevelMembers))
	behind.Store(true)
	*joinAt = "node-1"
	replaceMember(t, c, 5)
	time.Sleep(5 * time.Second)
	_, err = c.Node(1).TransferLeadership(longContext(t), "node-5")
	require.NoError(t, err)
	return c
}

func replaceMember(t *testing.T, c *clustertest.Cluster, number int) {
	c.Stop(number)
	_, err := c.Node(1).RemoveMember(longContext(t), fmt.Sprint("node-", number), false)
	require.NoError(t, err)
	c.Wipe(number)
	c.Start(number)
}

func TestALaggingMemberCannotMakeTheLeaderExit(t *testing.T) {
	skip.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		c := withLaggingMember(t, new(string), make(chan error, 5))
		time.Sleep(2 * time.Minute)
		require.NoError(t, c.Node(5).RemovedBy())
	})
}

func TestALaggingMemberCannotMakeAJoiningNodeExit(t *testing.T) {
	skip.UnderRace(t)
	synctest.Test(t, func(t *testing.T) {
		joinAt, ended := new(string), make(chan error, 5)
		c := withLaggingMember(t, joinAt, ended)
		*joinAt = "node-2"
		replaceMember(t, c, 4)
		select {
		case err := <-ended:
			t.Fatal(err)
		case <-time.After(10 * time.Second):
		}
	})
}
