package cluster_test

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/fsm"
)

// In a synctest bubble only waiting takes time, so timeouts of seconds can be tested exactly.
func TestClusterInABubbleElectsAndCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.New(t, 3, clustertest.Options{Memory: true})
		ctx := longContext(t)
		for _, node := range c.Nodes() {
			result, err := node.Propose(ctx, create(node.Status().ID, "value"))
			require.NoError(t, err)
			require.Equal(t, fsm.Accepted, result.Outcome)
		}
		for _, node := range c.Nodes() {
			require.NoError(t, node.Barrier(ctx))
			require.Equal(t, "value", stored(node, "node-1"))
		}
		c.Close()
	})
}

func TestIsolatedNodeRefusesReadsAndStopsBeingReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		c := clustertest.New(t, 3, clustertest.Options{Memory: true, Logger: hclog.New(&hclog.LoggerOptions{Output: &log})})
		c.WaitReady()
		for _, role := range []int{c.Leader(), c.Follower()} {
			c.WaitReady()
			node := c.Node(role)
			serving := node.Serving()
			c.Isolate(role)
			cut := time.Now()

			ctx, cancel := context.WithTimeout(context.Background(), 2500*time.Millisecond)
			require.ErrorIs(t, node.Barrier(ctx), cluster.ErrUnavailable)
			_, err := node.Propose(ctx, create("never", "value"))
			require.Error(t, err)
			cancel()
			require.LessOrEqual(t, time.Since(cut), 2500*time.Millisecond)
			require.ErrorIs(t, node.Ready(), cluster.ErrUnavailable)
			select {
			case <-serving:
				t.Fatal("watches outlast a short cut")
			default:
			}

			<-serving
			require.Error(t, node.Ready())
			require.ErrorIs(t, node.Ready(), cluster.ErrUnavailable)
			require.InDelta(t, 5*time.Second, time.Since(cut), float64(2*time.Second))
			<-node.Serving()

			c.Heal()
			c.WaitReady()
		}
		c.Close()
		synctest.Wait() // Raft's transport logs the connections that Close ended
		assert.Equal(t, 2, strings.Count(log.String(), ": not ready:"), "each time it is told once")
		assert.Equal(t, 3+2, strings.Count(log.String(), ": ready\n"))
		assert.Contains(t, log.String(), ": following: leader=node-")
	})
}

// Under load, a log entry waits for more commands. The command of a single caller does not wait.
func TestEntriesFillUpUnderLoadAndNotForOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var writing atomic.Int64
		c := clustertest.New(t, 3, clustertest.Options{Memory: true, Change: func(config *cluster.Config) {
			config.Logs = slowLogs{config.Logs, &writing}
		}})
		c.WaitReady()
		ctx := longContext(t)
		update := func(node *cluster.Node, caller, rounds int, think time.Duration) {
			command := create(fmt.Sprintf("lease-%d", caller), "value")
			for range rounds {
				result, err := node.Propose(ctx, command)
				require.NoError(t, err)
				require.Equal(t, fsm.Accepted, result.Outcome)
				command.Op, command.Expect.Revision = fsm.OpUpdate, result.Revision
				time.Sleep(think)
			}
		}
		leader := c.Node(c.Leader())
		writing.Store(int64(100 * time.Microsecond)) // otherwise chance decides which callers wait when an entry ends
		var crowd sync.WaitGroup
		before := leader.Status().LastIndex
		for caller := range 60 {
			crowd.Go(func() { update(c.Node(caller%3+1), caller, 50, time.Duration(caller)*50*time.Microsecond) })
		}
		crowd.Wait()
		entries := leader.Status().LastIndex - before
		writing.Store(0)
		require.Less(t, entries, uint64(400), "716 without a wait")

		update(leader, 60, 1, 0) // this entry may still wait for more commands
		alone := time.Now()
		update(leader, 61, 100, 0)
		require.Zero(t, time.Since(alone), "nothing takes time in a bubble but waiting")
		c.Close()
	})
}

func TestWhoClosesANodeThatIsBeingClosedWaitsForThat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.New(t, 3, clustertest.Options{Memory: true})
		c.WaitReady()
		ctx := longContext(t)
		leader := c.Leader()
		node := c.Node(leader)
		c.Isolate(leader)
		var all sync.WaitGroup
		all.Go(func() { // closing waits for it
			short, cancel := context.WithTimeout(ctx, time.Second)
			defer cancel()
			_, err := node.Propose(short, create("never", "value"))
			require.Error(t, err)
		})
		synctest.Wait()
		for range 3 {
			all.Go(func() {
				require.NoError(t, node.Close(ctx))
				require.Error(t, node.Ready())
			})
		}
		all.Wait()
		c.Close()
	})
}
