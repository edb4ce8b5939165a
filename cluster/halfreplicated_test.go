package cluster_test

import (
	"errors"
	"fmt"
	"slices"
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
)

// selectiveTransport drops the appends with entries to the nodes in a bit set. Bit 0 is node-1.
type selectiveTransport struct {
	*raft.NetworkTransport
	dropped *atomic.Int64
}

func (s selectiveTransport) AppendEntries(id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if len(req.Entries) > 0 && s.dropped.Load()&(1<<(id[len("node-")]-'1')) != 0 {
		return errors.New("dropped")
	}
	return s.NetworkTransport.AppendEntries(id, to, req, resp)
}

// withSelectiveAppends runs test on a cluster that node-1 leads.
func withSelectiveAppends(t *testing.T, size int, test func(t *testing.T, c *clustertest.Cluster, dropped *atomic.Int64)) {
	synctest.Test(t, func(t *testing.T) {
		var dropped atomic.Int64
		c := clustertest.New(t, size, clustertest.Options{Memory: true, Logger: hclog.NewNullLogger(), Change: func(config *cluster.Config) {
			config.Transport = selectiveTransport{config.Transport.(*raft.NetworkTransport), &dropped}
		}})
		defer c.Close()
		c.WaitReady()
		_, err := c.Node(1).TransferLeadership(longContext(t), "node-1")
		require.NoError(t, err)
		time.Sleep(time.Second)
		test(t, c, &dropped)
	})
}

// demoteLast makes the last node a non-voter that is not promoted automatically.
func demoteLast(t *testing.T, c *clustertest.Cluster) raft.Server {
	r, id := c.Node(1).Raft(), raft.ServerID(fmt.Sprint("node-", len(c.Nodes())))
	require.NoError(t, c.Node(1).Demote(longContext(t), string(id)))
	time.Sleep(time.Second)
	servers := r.GetConfiguration().Configuration().Servers
	server := servers[slices.IndexFunc(servers, func(s raft.Server) bool { return s.ID == id })]
	require.Equal(t, raft.Nonvoter, server.Suffrage)
	return server
}

// The change concerns the last node and reaches any subset of the followers. Then the leader crashes. It restarts only if the others are
// no majority without the last node.
func TestAHalfReplicatedMembershipChangeLeavesALeader(t *testing.T) {
	skip.Slow(t)
	for size := 2; size <= 5; size++ {
		for missed := int64(0); missed < 1<<size; missed += 2 {
			for _, change := range []string{"removal", "promotion"} {
				t.Run(fmt.Sprintf("%s missed by %0*b", change, size, missed), func(t *testing.T) {
					withSelectiveAppends(t, size, func(t *testing.T, c *clustertest.Cluster, dropped *atomic.Int64) {
						if r := c.Node(1).Raft(); change == "removal" {
							dropped.Store(missed)
							r.RemoveServer(raft.ServerID(fmt.Sprint("node-", size)), 0, 0)
						} else {
							last := demoteLast(t, c)
							dropped.Store(missed)
							r.AddVoter(last.ID, last.Address, 0, 0)
						}
						time.Sleep(100 * time.Millisecond)
						c.Crash(1)
						dropped.Store(0)
						if size <= 3 {
							c.Start(1)
						}
						_, err := c.Nodes()[0].Propose(longContext(t), create("after", "value"))
						require.NoError(t, err)
					})
				})
			}
		}
	}
}

// Only node-1 has the promotion of node-4, so it needs that vote, and it votes for no shorter log. The next leader reaches only node-4.
func TestANonvoterWithTheNewestTermDoesNotBlockAnElection(t *testing.T) {
	skip.UnderRace(t)
	withSelectiveAppends(t, 4, func(t *testing.T, c *clustertest.Cluster, dropped *atomic.Int64) {
		last := demoteLast(t, c)
		c.Isolate(1)
		dropped.Store(0b0111)
		c.Node(1).Raft().AddVoter(last.ID, last.Address, 0, 0)
		synctest.Wait()
		c.Crash(1)
		next := c.Leader()
		time.Sleep(100 * time.Millisecond)
		c.Crash(next)
		dropped.Store(0)
		c.Start(1)
		_, err := c.Node(1).Propose(longContext(t), create("after", "value"))
		require.NoError(t, err)
	})
}
