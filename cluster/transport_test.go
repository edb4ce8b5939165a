package cluster

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAProbeTellsAFollowerTheCommitIndex(t *testing.T) {
	inTrio(t, func(config *raft.Config) { config.CommitTimeout = time.Hour }, func(c *trio) {
		leader := c.leader()
		follower := c.others(leader)[0]
		leader.apply(t, "x")
		term, index := leader.raft.CurrentTerm(), leader.raft.LastIndex()
		eventually(t, time.Second, func() bool { // the entry itself may be under way
			return leader.transport.Probe(follower.id, raft.AppendEntriesRequest{
				Term: term, PrevLogEntry: index, PrevLogTerm: term, LeaderCommitIndex: index,
			}) == nil
		})
		eventually(t, time.Second, func() bool { return len(follower.machine.all()) == 1 })
	})
}

func TestAMutedLeaderIsReplaced(t *testing.T) {
	inTrio(t, nil, func(c *trio) {
		leader := c.leader()
		leader.apply(t, "before")
		time.Sleep(time.Second)
		leader.transport.Mute(true)
		next := c.leader(c.others(leader)...)
		next.apply(t, "after")
		require.NotSame(t, leader, next)
		leader.transport.Mute(false)
		eventually(t, 30*time.Second, func() bool { return len(leader.machine.all()) == 2 })
	})
}

// If the wrapper had no RequestPreVote, raft would switch pre-vote off. A node that was cut off would then come back
// with a term that it has raised alone, and depose the leader.
func TestANodeThatWasCutOffDoesNotRaiseTheTerm(t *testing.T) {
	inTrio(t, nil, func(c *trio) {
		leader := c.leader()
		term := leader.raft.CurrentTerm()
		away := c.others(leader)[0]
		c.partition(away.id)
		eventually(t, 30*time.Second, func() bool { return away.raft.State() == raft.Candidate })
		time.Sleep(30 * time.Second)
		assert.Equal(t, term, away.raft.CurrentTerm())
		c.connect(away.id)
		leader.apply(t, "x")
		eventually(t, 30*time.Second, func() bool { return len(away.machine.all()) == 1 })
		assert.Equal(t, term, leader.raft.CurrentTerm())
		assert.Equal(t, raft.Leader, leader.raft.State())
	})
}

// After a trimmed request, raft goes on with the first entry that was cut off.
func TestAFollowerCatchesUpOverTrimmedRequests(t *testing.T) {
	inTrio(t, nil, func(c *trio) {
		leader := c.leader()
		away := c.others(leader)[0]
		c.partition(away.id)
		large := string(make([]byte, 3<<20))
		for range 20 {
			leader.apply(t, large)
		}
		c.connect(away.id)
		eventually(t, 60e9, func() bool { return len(away.machine.all()) == 20 })
	})
}
