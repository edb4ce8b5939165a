package cluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Unless its log is aligned with the snapshot, the former leader rejects all later entries and gets the snapshot forever (hashicorp/raft
// issue 697).
func TestALeaderWithALongUncommittedTailCatchesUpFromASnapshot(t *testing.T) {
	for name, trailing := range map[string]uint64{"its log is kept": 10_000, "its log is compacted": 20} {
		t.Run(name, func(t *testing.T) {
			inTrio(t, manualSnapshots, func(c *trio) {
				leader, former := c.overtake(trailing)
				eventually(t, time.Minute, func() bool { return len(former.machine.all()) == 302 })
				assert.Equal(t, leader.machine.all(), former.machine.all())
				leader.apply(t, "and on")
				eventually(t, time.Minute, func() bool { return len(former.machine.all()) == 303 })
				assert.Equal(t, leader.raft.LastIndex(), former.raft.LastIndex())
				assert.LessOrEqual(t, former.machine.restored(), 2)
			})
		})
	}
}

// If log and snapshot end at the same index, Raft compares the next append with the term of the log.
func TestAConflictingLogThatEndsNearTheSnapshotCatchesUp(t *testing.T) {
	for _, beyond := range []int{-1, 0, 1} {
		t.Run(fmt.Sprint(beyond), func(t *testing.T) {
			inTrio(t, manualSnapshots, func(c *trio) {
				former := c.leader()
				former.apply(t, "shared")
				c.partition(former.id)
				for range 40 {
					former.raft.Apply([]byte("lost"), 0)
				}
				leader := c.leader(c.others(former)...)
				for int(leader.raft.LastIndex())+beyond < int(former.raft.LastIndex()) {
					leader.apply(t, "kept")
				}
				require.NoError(t, leader.raft.Snapshot().Error())
				leader.apply(t, "after the snapshot")
				c.connect(former.id)
				time.Sleep(2 * time.Minute)
				assert.Equal(t, len(leader.machine.all()), len(former.machine.all()), "after %d snapshots", former.machine.restored())
			})
		})
	}
}

// A leader repeats the first append after a snapshot if the answer was lost.
func TestAFollowerTakesTheFirstAppendAfterASnapshotTwice(t *testing.T) {
	inTrio(t, manualSnapshots, func(c *trio) {
		leader := c.leader()
		away := c.others(leader)[0]
		c.partition(away.id)
		time.Sleep(time.Second) // the append that is held back has none of the entries
		for range 50 {
			leader.apply(t, "x")
		}
		require.NoError(t, leader.raft.Snapshot().Error())
		term, end := leader.raft.CurrentTerm(), leader.raft.LastIndex()
		leader.apply(t, "after the snapshot")
		c.connect(away.id)
		eventually(t, time.Minute, func() bool { return len(away.machine.all()) == 51 })
		require.Equal(t, 1, away.machine.restored())
		assert.NoError(t, leader.transport.Probe(away.id, raft.AppendEntriesRequest{Term: term, PrevLogEntry: end, PrevLogTerm: term}))
	})
}

func manualSnapshots(config *raft.Config) {
	config.TrailingLogs = 10
	config.SnapshotInterval = time.Hour
	config.SnapshotThreshold = 1 << 40
}

// overtake cuts off the leader, which then writes a long uncommitted tail. The other nodes elect a leader, commit fewer
// entries and take a snapshot. Then overtake connects the former leader again.
func (c *trio) overtake(trailing uint64) (leader, former *trioNode) {
	former = c.leader()
	former.apply(c.t, "shared")
	reloaded := former.raft.ReloadableConfig()
	reloaded.TrailingLogs = trailing
	require.NoError(c.t, former.raft.ReloadConfig(reloaded))
	c.partition(former.id)
	for n := range 600 {
		former.raft.Apply(fmt.Appendf(nil, "lost %d", n), 0)
	}
	leader = c.leader(c.others(former)...)
	for n := range 300 {
		leader.apply(c.t, fmt.Sprintf("kept %d", n))
	}
	require.NoError(c.t, leader.raft.Snapshot().Error())
	leader.apply(c.t, "after the snapshot")
	c.connect(former.id)
	return leader, former
}

func (l *recordingFSM) restored() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.restores
}
