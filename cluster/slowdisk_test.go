package cluster_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/cluster/clustertest/skip"
	"github.com/leasehold/leasehold/fsm"
)

// disks is a cluster in simulated time whose log writes can be made slow.
type disks struct {
	*clustertest.Cluster
	t      *testing.T
	syncs  map[string]*atomic.Int64
	writes int
}

func withDisks(t *testing.T, size int, test func(*testing.T, *disks)) {
	synctest.Test(t, func(t *testing.T) {
		d := &disks{t: t, syncs: make(map[string]*atomic.Int64)}
		d.Cluster = clustertest.New(t, size, clustertest.Options{Memory: true, Change: func(config *cluster.Config) {
			d.syncs[config.ID] = new(atomic.Int64)
			config.Logs = slowLogs{config.Logs, d.syncs[config.ID]}
		}})
		d.WaitReady()
		test(t, d)
		for _, sync := range d.syncs {
			sync.Store(0)
		}
		d.Close()
	})
}

func (d *disks) slow(sync time.Duration, nodes ...int) {
	for _, node := range nodes {
		d.syncs[fmt.Sprint("node-", node)].Store(int64(sync))
	}
}

// write writes through one node for a time. Each write must meet the API's deadline.
func (d *disks) write(node int, lasts time.Duration) {
	for end := time.Now().Add(lasts); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(d.t.Context(), 2500*time.Millisecond)
		d.writes++
		_, err := d.Node(node).Propose(ctx, create(fmt.Sprint("lease-", d.writes), "value"))
		cancel()
		require.NoError(d.t, err)
	}
}

func (d *disks) term() uint64 { return d.Node(d.Leader()).Summary().Term }

func TestALeaderWithASlowDiskYieldsOnceAndGetsClientsWhenItIsFastAgain(t *testing.T) {
	skip.Slow(t)
	for _, sync := range []time.Duration{300 * time.Millisecond, 600 * time.Millisecond, 800 * time.Millisecond, 950 * time.Millisecond} {
		t.Run(sync.String(), func(t *testing.T) {
			withDisks(t, 3, func(t *testing.T, d *disks) {
				slow, other, term := d.Leader(), d.Follower(), d.term()
				d.slow(sync, slow)
				d.write(other, 3*time.Second)
				assert.NotEqual(t, slow, d.Leader())
				d.write(other, 30*time.Second)
				assert.Equal(t, term+1, d.term())
				assert.ErrorContains(t, d.Node(slow).Ready(), "the disk is slow")

				d.slow(0, slow)
				d.write(other, 3*time.Second)
				assert.NoError(t, d.Node(slow).Ready())
				assert.Equal(t, term+1, d.term())
			})
		})
	}
}

func TestAFollowerWithASlowDiskIsNotReadyUntilTheDiskIsIdle(t *testing.T) {
	skip.Slow(t)
	withDisks(t, 3, func(t *testing.T, d *disks) {
		leader, slow, term := d.Leader(), d.Follower(), d.term()
		d.slow(400*time.Millisecond, slow)
		d.write(leader, 3*time.Second)
		assert.ErrorContains(t, d.Node(slow).Ready(), "the disk is slow")
		d.WaitReady()
		assert.Equal(t, term, d.term())
	})
}

func TestASlowLeaderStaysUnlessAMajorityIsMuchFaster(t *testing.T) {
	skip.Slow(t)
	const sync = 350 * time.Millisecond
	for name, others := range map[string]func(d *disks, a, b int){
		"all disks are as slow":        func(d *disks, a, b int) { d.slow(sync, a, b) },
		"the others are twice as fast": func(d *disks, a, b int) { d.slow(sync/2, a, b) },
		"one other disk is as slow":    func(d *disks, a, _ int) { d.slow(sync, a) },
		"one other node is down":       func(d *disks, a, _ int) { d.Crash(a) },
	} {
		t.Run(name, func(t *testing.T) {
			withDisks(t, 3, func(t *testing.T, d *disks) {
				leader, term := d.Leader(), d.term()
				others(d, leader%3+1, (leader+1)%3+1)
				d.slow(sync, leader)
				for range 30 {
					d.write(leader, time.Second)
					for _, node := range d.Nodes() {
						require.NoError(t, node.Ready())
					}
				}
				assert.Equal(t, term, d.term())
			})
		})
	}
}

func TestDisksThatAreSlowAlikeButUnevenKeepTheLeaderAndTheClients(t *testing.T) {
	skip.Slow(t)
	withDisks(t, 3, func(t *testing.T, d *disks) {
		leader, term, dice := d.Leader(), d.term(), rand.New(rand.NewPCG(1, 0))
		for range 200 {
			for node := 1; node <= 3; node++ {
				require.NoError(t, d.Node(node).Ready())
				if d.slow(350*time.Millisecond, node); dice.IntN(10) < 3 {
					d.slow(20*time.Millisecond, node)
				}
			}
			d.write(leader, time.Millisecond)
		}
		assert.Equal(t, term, d.term())
	})
}

func TestASlowNodeSendsClientsAwayBeforeItsSecondSyncEnds(t *testing.T) {
	skip.Slow(t)
	withDisks(t, 3, func(t *testing.T, d *disks) {
		slow := d.Leader()
		d.slow(900*time.Millisecond, slow)
		d.write(slow, time.Millisecond)
		time.AfterFunc(600*time.Millisecond, func() { assert.ErrorContains(t, d.Node(slow).Ready(), "the disk is slow") })
		d.write(slow, time.Millisecond)
	})
}

func TestTheLimitsOfADiskDoNotGrowWithTheElectionTimeout(t *testing.T) {
	skip.Slow(t)
	usual, far := cluster.TimingOf(0), cluster.TimingOf(4*cluster.DefaultElectionTimeout)
	assert.Equal(t, 4*usual.Call, far.Call)
	assert.Equal(t, usual.SlowSync, far.SlowSync)
	assert.Equal(t, usual.Stall, far.Stall)
}

func TestALeaderYieldsSoonThoughAnotherDiskWasSlowLongAgo(t *testing.T) {
	skip.Slow(t)
	withDisks(t, 3, func(t *testing.T, d *disks) {
		leader, other := d.Leader(), d.Follower()
		d.slow(700*time.Millisecond, other)
		d.write(leader, 30*time.Second)
		d.slow(0, other)
		time.Sleep(time.Minute)
		d.slow(700*time.Millisecond, leader)
		d.write(other, 4*time.Second)
		assert.NotEqual(t, leader, d.Leader())
	})
}

func TestALeaderWhoseDiskHangsNamesItsSuccessor(t *testing.T) {
	skip.Slow(t)
	withDisks(t, 3, func(t *testing.T, d *disks) {
		hung, other, term := d.Leader(), d.Follower(), d.term()
		d.slow(5*time.Second, hung)
		time.AfterFunc(cluster.TimingOf(0).Stall+300*time.Millisecond, func() {
			assert.Equal(t, term+1, d.Node(other).Summary().Term, "no election timeout has passed")
		})
		d.write(other, time.Millisecond)
		d.slow(0, hung)
		time.Sleep(5 * time.Second)
	})
}

func TestTheLeaderStaysWhenAllSyncsOutlastTheElectionTimeout(t *testing.T) {
	skip.Slow(t)
	for _, sync := range []time.Duration{600 * time.Millisecond, time.Second} {
		withDisks(t, 3, func(t *testing.T, d *disks) {
			leader, term := d.Leader(), d.term()
			d.slow(sync, 1, 2, 3)
			d.write(leader, time.Minute)
			assert.Equal(t, term, d.term())
		})
	}
}

func TestSingleSlowSyncsDoNotMoveTheLeadership(t *testing.T) {
	skip.Slow(t)
	withDisks(t, 3, func(t *testing.T, d *disks) {
		leader, term := d.Leader(), d.term()
		for range 10 {
			d.slow(800*time.Millisecond, leader)
			time.AfterFunc(100*time.Millisecond, func() { d.slow(0, leader) })
			d.write(leader, 2*time.Second)
		}
		assert.Equal(t, term, d.term())
	})
}

func TestASlowNodeThatLeadsAgainWaitsBeforeItYieldsAgain(t *testing.T) {
	skip.Slow(t)
	withDisks(t, 3, func(t *testing.T, d *disks) {
		slow, other := d.Leader(), d.Follower()
		d.slow(300*time.Millisecond, slow)
		d.write(other, 2*time.Second)
		require.NotEqual(t, slow, d.Leader())
		time.Sleep(time.Second) // it catches up
		_, err := d.Node(other).TransferLeadership(longContext(t), fmt.Sprint("node-", slow))
		require.NoError(t, err)

		d.write(other, cluster.TimingOf(0).YieldEvery/2)
		assert.Equal(t, slow, d.Leader())
		d.write(other, cluster.TimingOf(0).YieldEvery/2)
		assert.NotEqual(t, slow, d.Leader())
	})
}

// electOnSlowDisks makes a follower the leader, which then needs three slow syncs until it accepts commands.
func (d *disks) electOnSlowDisks() *cluster.Node {
	leader, next := d.Leader(), d.Follower()
	d.write(next, time.Millisecond)
	d.slow(time.Second, 1, 2, 3)
	_, err := d.Node(leader).TransferLeadership(longContext(d.t), fmt.Sprint("node-", next))
	require.NoError(d.t, err)
	return d.Node(next)
}

func TestANewLeaderDropsAWriteWhoseCallerHasGivenUp(t *testing.T) {
	skip.Slow(t)
	withDisks(t, 3, func(t *testing.T, d *disks) {
		leader := d.electOnSlowDisks()
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		_, err := leader.Propose(ctx, create("job", "abandoned"))
		require.Error(t, err)
		result, err := leader.Propose(longContext(t), create("job", "retried"))
		require.NoError(t, err)
		assert.Equal(t, fsm.Accepted, result.Outcome)
	})
}

func TestAWriteThatANewLeaderCannotCommitInTimeFailsDefinitely(t *testing.T) {
	skip.Slow(t)
	for deadline := 2 * time.Second; deadline < 5*time.Second; deadline += 700 * time.Millisecond {
		withDisks(t, 3, func(t *testing.T, d *disks) {
			leader := d.electOnSlowDisks()
			ctx, cancel := context.WithTimeout(t.Context(), deadline)
			defer cancel()
			_, err := leader.Propose(ctx, create("job", "first"))
			require.NotErrorIs(t, err, cluster.ErrUnknownOutcome)
			retry, retryErr := leader.Propose(longContext(t), create("job", "retried"))
			require.NoError(t, retryErr)
			assert.Equal(t, err != nil, retry.Outcome == fsm.Accepted)
		})
	}
}
