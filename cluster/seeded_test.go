//go:build jepsenbugs

package cluster_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/seeded"
)

// enableBug enables a deliberate bug until the test and all its nodes have stopped.
func enableBug(t *testing.T, fault *bool) {
	*fault = true
	t.Cleanup(func() { *fault = false })
}

func TestSeededReadVerifyLeader(t *testing.T) {
	enableBug(t, &seeded.ReadVerifyLeader)
	simulateAlone(t, func(t *testing.T) {
		old, barrier := readOnDeposedLeader(t)
		assert.NoError(t, barrier)
		assert.Empty(t, stored(old, "new"), "what was acknowledged is not seen")
	})
}

func TestSeededReadBeforeNoop(t *testing.T) {
	enableBug(t, &seeded.ReadBeforeNoop)
	simulateAlone(t, func(t *testing.T) {
		leader, _, barrier := readBeforeFirstCommit(t)
		assert.NoError(t, barrier)
		assert.Empty(t, stored(leader, "acknowledged"), "what was acknowledged is not seen")
	})
}

func TestSeededAppliedIndex(t *testing.T) {
	enableBug(t, &seeded.AppliedIndex)
	simulateAlone(t, func(t *testing.T) {
		c := clustertest.New(t, 3, clustertest.Options{Pipes: true})
		ctx := longContext(t)
		leader, follower := c.Node(c.Leader()), c.Node(c.Follower())
		missed := 0
		for i := range 100 {
			name := fmt.Sprintf("written-%d", i)
			_, err := leader.Propose(ctx, create(name, "value"))
			require.NoError(t, err)
			require.NoError(t, follower.Barrier(ctx))
			if stored(follower, name) == "" {
				missed++
			}
		}
		assert.Positive(t, missed)
		t.Logf("%d of 100 reads missed what was acknowledged", missed)
	})
}

// A leader that is cut off acknowledges a write, which is then lost.
func TestSeededAckEarly(t *testing.T) {
	enableBug(t, &seeded.AckEarly)
	simulateAlone(t, func(t *testing.T) {
		c := clustertest.New(t, 3, clustertest.Options{Pipes: true, Change: func(config *cluster.Config) {
			config.ElectionTimeout = 2 * time.Second // the old leader's lease must not end at once
		}})
		c.WaitReady()
		ctx := longContext(t)
		number := c.Leader()
		old := c.Node(number)
		_, err := old.Propose(ctx, create("kept", "value"))
		require.NoError(t, err)
		result, err := old.Propose(ctx, create("kept", "value"))
		require.NoError(t, err)
		require.Equal(t, fsm.Exists, result.Outcome, "refusals are foreseen too")
		time.Sleep(100 * time.Millisecond) // until those entries are committed; a barrier would not wait for that

		c.Isolate(number)
		brief, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		result, err = old.Propose(brief, create("lost", "value"))
		require.NoError(t, err)
		require.Equal(t, fsm.Result{Outcome: fsm.Accepted, Revision: fsm.FirstRevision + 2}, result)

		next := c.Node(number%3 + 1)
		_, err = next.Propose(ctx, create("after", "value")) // by another leader
		require.NoError(t, err)
		c.Heal()
		for _, node := range c.Nodes() {
			require.NoError(t, node.Barrier(ctx))
			assert.Equal(t, "value", stored(node, "kept"))
			assert.Empty(t, stored(node, "lost"), "acknowledged, and gone")
		}
	})
}

func TestSeededDoubleApply(t *testing.T) {
	enableBug(t, &seeded.DoubleApply)
	simulateAlone(t, func(t *testing.T) {
		a, _, _ := proposeWithLostResponse(t)
		require.NoError(t, a.err)
		assert.Equal(t, fsm.Exists, a.result.Outcome, "the second application found the first")
	})
}

// A member that was away takes a snapshot. With the fault no history comes with it, so that watches find a gap.
func TestSeededWatchGapAfterSnapshotLeavesHistoryBehind(t *testing.T) {
	behind := func(t *testing.T) (gap bool) {
		simulateAlone(t, func(t *testing.T) {
			c := clustertest.New(t, 3, clustertest.Options{Pipes: true, Change: func(config *cluster.Config) {
				config.SnapshotBytes, config.TrailingBytes = 1<<10, 1
			}})
			ctx := longContext(t)
			leader, away := c.Leader(), c.Follower()
			_, err := c.Node(leader).Propose(ctx, create("first", "value"))
			require.NoError(t, err)
			require.NoError(t, c.Node(away).Barrier(ctx))
			seen := c.Node(away).State().Revision()
			c.Isolate(away)
			for i := 0; c.Node(leader).Summary().FirstIndex <= c.Node(away).Summary().LastIndex+heldEntries+1; i++ {
				_, err := c.Node(leader).Propose(ctx, create(fmt.Sprint(i), "value"))
				require.NoError(t, err)
				time.Sleep(10 * time.Millisecond) // snapshots are taken by the clock
			}
			c.Heal()
			require.NoError(t, c.Node(away).Barrier(ctx))
			_, _, err = c.Node(away).History().After(seen, 1)
			gap = err != nil
		})
		return gap
	}
	assert.False(t, behind(t), "without the fault history comes along")
	enableBug(t, &seeded.WatchGapAfterSnapshot)
	assert.True(t, behind(t))
}
