package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/fsm"
)

// leaderRevert describes what a leader did between a VM snapshot and the revert to it.
type leaderRevert struct {
	entries int  // that it replicated and acknowledged
	applied bool // the followers know that they are committed
	alone   bool // the followers are non-voters
	lagging bool // the follower after the leader, by number, has not received the entries
	slow    bool // log writes take time, so a rejection overtakes an acknowledgement
}

type delayedLog struct{ raft.LogStore }

func (l delayedLog) StoreLogs(entries []*raft.Log) error {
	time.Sleep(5 * time.Millisecond)
	return l.LogStore.StoreLogs(entries)
}

// cause sends the followers entries in the leader's name, which leaves the leader as a revert would. The first creates "lease".
func (v leaderRevert) cause(t *testing.T, exit func(id string, err error)) (c *clustertest.Cluster, number int) {
	wires := make(map[string]raft.Transport)
	c = clustertest.New(t, 3, clustertest.Options{Memory: true, Change: func(config *cluster.Config) {
		id := config.ID
		if v.slow {
			config.Logs = delayedLog{config.Logs}
		}
		wires[id], config.Exit = config.Transport, func(err error) { exit(id, err) }
	}})
	c.WaitReady()
	number = c.Leader()
	leader := c.Node(number)
	for id := range wires {
		if v.alone && id != leader.Status().ID {
			require.NoError(t, leader.Demote(longContext(t), id))
		}
	}
	time.Sleep(time.Second)
	require.NoError(t, leader.Barrier(longContext(t))) // the responses from just before the snapshot must not count afterwards
	synctest.Wait()
	id, term, last := leader.Status().ID, leader.Raft().CurrentTerm(), leader.Raft().LastIndex()
	req := &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: []byte(id)},
		Term:      term, PrevLogEntry: last, PrevLogTerm: term,
	}
	for i := range uint64(v.entries) {
		command := create("lease", "alice")
		command.Session, command.Seq, command.Mark = leader.Session(), i+1, i
		req.Entries = append(req.Entries, &raft.Log{Index: last + i + 1, Term: term, Data: fsm.AppendCommand([]byte{fsm.EntryHeader}, &command)})
	}
	if v.applied {
		req.LeaderCommitIndex = last + uint64(v.entries)
	}
	for follower := range wires {
		if follower != id && !(v.lagging && follower == c.Node(number%3+1).Status().ID) {
			var resp raft.AppendEntriesResponse
			require.NoError(t, wires[id].AppendEntries(raft.ServerID(follower), raft.ServerAddress(follower), req, &resp))
			require.True(t, resp.Success)
		}
	}
	synctest.Wait()
	return c, number
}

func campaignLate(t *testing.T, node *cluster.Node) {
	slow := node.Raft().ReloadableConfig()
	slow.HeartbeatTimeout, slow.ElectionTimeout = 3*time.Second, 3*time.Second
	require.NoError(t, node.Raft().ReloadConfig(slow))
}

// It catches up, unless it has stored an entry since the revert.
func TestRevertedLeaderConfirmsNothing(t *testing.T) {
	bobFails := func(t *testing.T, node *cluster.Node, within time.Duration) {
		ctx, cancel := context.WithTimeout(t.Context(), within)
		defer cancel()
		result, _ := node.Propose(ctx, create("lease", "bob"))
		assert.NotEqual(t, fsm.Accepted, result.Outcome)
	}
	electAnother := func(c *clustertest.Cluster, reverted int) {
		c.Isolate(reverted)
		time.Sleep(5 * time.Second)
		c.Heal()
	}
	for name, next := range map[string]func(t *testing.T, c *clustertest.Cluster, reverted int){
		"reads": func(*testing.T, *clustertest.Cluster, int) {},
		"reads with a follower down": func(t *testing.T, c *clustertest.Cluster, reverted int) {
			c.Crash(reverted%3 + 1)
			time.Sleep(20 * time.Second)
			assert.ErrorContains(t, c.Node(reverted).Ready(), "must elect a leader without it")
			c.Start(reverted%3 + 1)
		},
		"writes": func(t *testing.T, c *clustertest.Cluster, reverted int) {
			bobFails(t, c.Node(reverted), 10*time.Second)
		},
		"writes in isolation": func(t *testing.T, c *clustertest.Cluster, reverted int) {
			c.Isolate(reverted)
			bobFails(t, c.Node(reverted), time.Millisecond)
			electAnother(c, reverted)
		},
		"writes in isolation, and restarts": func(t *testing.T, c *clustertest.Cluster, reverted int) {
			c.Isolate(reverted)
			bobFails(t, c.Node(reverted), time.Millisecond)
			c.Crash(reverted)
			electAnother(c, reverted)
			c.Start(reverted)
		},
		"writes in isolation, restarts, and campaigns first": func(t *testing.T, c *clustertest.Cluster, reverted int) {
			campaignLate(t, c.Node(reverted%3+1))
			campaignLate(t, c.Node((reverted+1)%3+1))
			c.Isolate(reverted)
			bobFails(t, c.Node(reverted), time.Millisecond)
			c.Crash(reverted)
			c.Heal()
			c.Start(reverted)
		},
		"writes in isolation, and reads": func(t *testing.T, c *clustertest.Cluster, reverted int) {
			c.Isolate(reverted)
			bobFails(t, c.Node(reverted), time.Millisecond)
			c.Heal()
			ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
			defer cancel()
			assert.Error(t, c.Node(reverted).Barrier(ctx))
		},
		"writes with a follower down, and campaigns first": func(t *testing.T, c *clustertest.Cluster, reverted int) {
			c.Crash(reverted%3 + 1)
			campaignLate(t, c.Node((reverted+1)%3+1))
			bobFails(t, c.Node(reverted), 20*time.Second)
			c.Start(reverted%3 + 1)
		},
	} {
		for _, revert := range []leaderRevert{{entries: 1}, {entries: 1, applied: true}, {entries: 30, applied: true}} {
			t.Run(fmt.Sprintf("%s %+v", name, revert), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					exited := make(chan string, 3)
					c, reverted := revert.cause(t, func(id string, err error) {
						assert.ErrorIs(t, err, cluster.ErrDiffers)
						exited <- id
					})
					next(t, c, reverted)
					node := c.Node(reverted)
					if strings.HasPrefix(name, "writes") {
						time.Sleep(30 * time.Second)
						require.NotEqual(t, "bob", stored(node, "lease"))
						require.Len(t, exited, 1)
						require.Equal(t, node.Status().ID, <-exited)
						c.Crash(reverted)
						node = c.Nodes()[0]
					}
					ctx := longContext(t)
					for _, reader := range append([]*cluster.Node{node}, c.Nodes()...) {
						require.NoError(t, reader.Barrier(ctx))
						require.Equal(t, "alice", stored(reader, "lease"))
					}
					_, err := node.Propose(ctx, create("after", "value"))
					require.NoError(t, err)
					require.Equal(t, "value", stored(node, "after"))
					require.Empty(t, exited)
					c.Close()
				})
			})
		}
	}
}

func TestRevertedLeaderDoesNotVoteForAFollowerThatLacksItsLastWrite(t *testing.T) {
	for _, restart := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c, reverted := leaderRevert{entries: 1, lagging: true}.cause(t, func(id string, err error) { t.Error(id, err) })
			defer c.Close()
			time.Sleep(300 * time.Millisecond) // for a heartbeat
			c.Isolate((reverted+1)%3 + 1)
			if restart {
				c.Crash(reverted)
				c.Start(reverted)
			}
			time.Sleep(20 * time.Second)
			c.Heal()
			for _, node := range c.Nodes() {
				require.NoError(t, node.Barrier(longContext(t)))
				require.Equal(t, "alice", stored(node, "lease"))
			}
			c.Crash(c.Leader())
			require.NoError(t, c.Node(reverted).Barrier(longContext(t)), "it votes again")
		})
	}
}

func TestRevertedLeaderIgnoresAnAcknowledgementAfterARejection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, reverted := leaderRevert{entries: 1, lagging: true, slow: true}.cause(t, func(string, error) {})
		defer c.Close()
		lagging, holder := c.Node(reverted%3+1), c.Node((reverted+1)%3+1)
		campaignLate(t, lagging)
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		_, err := c.Node(reverted).Propose(ctx, create("lease", "bob"))
		require.Error(t, err)
		c.Crash(reverted)
		differ := lagging.Raft().LastIndex() == holder.Raft().LastIndex() // unless the rejection came before the append was sent
		time.Sleep(20 * time.Second)
		if differ {
			assert.ErrorContains(t, errors.Join(holder.Ready(), lagging.Ready()), "After a revert to a disk image")
		} else {
			assert.Equal(t, "alice", stored(lagging, "lease"))
		}
	})
}

// As after a rollback of two disks, the side with a majority serves.
func TestRevertedLeaderThatHasCommittedOtherEntriesKeepsVoting(t *testing.T) {
	for _, applied := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			exited := make(chan string, 3)
			c, reverted := leaderRevert{entries: 1, lagging: true, applied: applied}.cause(t, func(id string, _ error) { exited <- id })
			defer c.Close()
			node, holder := c.Node(reverted), (reverted+1)%3+1
			campaignLate(t, c.Node(reverted%3+1))
			c.Isolate(holder)
			_, err := node.Propose(longContext(t), create("lease", "bob"))
			require.NoError(t, err)
			c.Heal()
			time.Sleep(30 * time.Second)
			require.NoError(t, node.Barrier(longContext(t)))
			assert.Error(t, c.Node(holder).Ready())
			for len(exited) > 0 {
				assert.Equal(t, c.Node(holder).Status().ID, <-exited)
			}
		})
	}
}

func TestNonvotersReportTheConflictWithARevertedSingleVoter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, reverted := leaderRevert{entries: 1, applied: true, alone: true}.cause(t, func(id string, err error) { t.Error(id, err) })
		_, err := c.Node(reverted).Propose(longContext(t), create("lease", "bob"))
		require.NoError(t, err)
		time.Sleep(10 * time.Second)
		nonvoter := c.Node(reverted%3 + 1)
		assert.NotEmpty(t, nonvoter.Status().Conflicts)
		assert.Error(t, nonvoter.Barrier(longContext(t)))
		c.Close()
	})
}
