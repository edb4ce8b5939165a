package cluster_test

import (
	"context"
	"fmt"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
)

func TestANodeThatLosesItsLeaderOrItsMajoritySaysSoAfterReadyFor(t *testing.T) {
	timing := cluster.TimingOf(0)
	for name, cut := range map[string]func(c *clustertest.Cluster) int{
		"a leader loses all": func(c *clustertest.Cluster) int { c.Isolate(c.Leader()); return c.Leader() },
		"a follower loses the leader": func(c *clustertest.Cluster) int {
			c.Network.Cut(fmt.Sprint("node-", c.Leader()), fmt.Sprint("node-", c.Follower()))
			return c.Follower()
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := clustertest.New(t, 3, clustertest.Options{Memory: true})
				c.WaitReady() // a barrier has just succeeded, so the next is not overdue for long
				node := c.Node(cut(c))
				time.Sleep(timing.ReadyFor - 200*time.Millisecond)
				assert.NoError(t, node.Ready(), "an election may take this long")
				time.Sleep(450 * time.Millisecond) // a spared heartbeat can count as contact shortly after the cut
				assert.ErrorIs(t, node.Ready(), cluster.ErrUnavailable)
				c.Close()
			})
		})
	}
}

func TestAllNodesStayReadyThroughATransfer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.New(t, 3, clustertest.Options{Memory: true})
		c.WaitReady()
		_, err := c.Node(1).TransferLeadership(longContext(t), "")
		require.NoError(t, err)
		for range 500 {
			for _, node := range c.Nodes() {
				require.NoError(t, node.Ready())
			}
			time.Sleep(10 * time.Millisecond)
		}
		c.Close()
	})
}

func TestANodeIsReadyAsSoonAsItHasALeaderAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.New(t, 3, clustertest.Options{Memory: true, Change: func(config *cluster.Config) {
			config.Simulation.Vary = func(name string, value, _ int64) int64 {
				if name == "ReadyEvery" {
					return int64(100 * time.Second) // longer than the test waits; a failed barrier is repeated after a tenth
				}
				return value
			}
		}})
		c.WaitReady()
		c.Crash(c.Leader())
		time.Sleep(2 * cluster.TimingOf(0).ReadyFor)
		c.WaitReady()
		c.Close()
	})
}

func TestFollowersBecomeReadyIfAConnectionTakesLongerToOpenThanACall(t *testing.T) {
	for _, electionTimeout := range []time.Duration{cluster.DefaultElectionTimeout, time.Second} {
		synctest.Test(t, func(t *testing.T) {
			far := false
			c := clustertest.New(t, 3, clustertest.Options{Memory: true, Change: func(config *cluster.Config) {
				config.ElectionTimeout = electionTimeout
				if dial := config.Dial; far {
					config.Dial = func(ctx context.Context, id string) (net.Conn, error) {
						time.Sleep(cluster.TimingOf(electionTimeout).Call * 3 / 2)
						return dial(ctx, id)
					}
				}
			}})
			c.WaitReady()
			follower := c.Follower()
			c.Stop(follower)
			far = true
			c.Start(follower)
			c.WaitReady()
			c.Close()
		})
	}
}
