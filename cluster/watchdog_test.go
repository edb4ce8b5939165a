package cluster

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Without the watchdog the leader keeps its followers by heartbeats for as long as its disk hangs.
func TestALeaderWhoseDiskHangsIsReplaced(t *testing.T) {
	inTrio(t, nil, func(c *trio) {
		hung := c.leader()
		hung.apply(t, "before")
		hung.disk.hang()
		hangs := time.Now()
		lost := hung.raft.Apply([]byte("into the void"), 0)
		next := c.leader(c.others(hung)...)
		next.apply(t, "after")
		assert.Less(t, time.Since(hangs), TimingOf(0).Stall+2*time.Second)
		hung.disk.resume()
		require.Error(t, lost.Error())
		eventually(t, 30*time.Second, func() bool { return hung.raft.State() == raft.Follower && len(hung.machine.all()) == 2 })
		assert.Equal(t, []string{"before", "after"}, hung.machine.all())
		assert.Same(t, next, c.leader())
		assert.NoError(t, hung.died())
	})
}

func TestAClusterResumesAfterAllDisksHungForMinutes(t *testing.T) {
	inTrio(t, nil, func(c *trio) {
		c.leader().apply(t, "before")
		for _, n := range c.others(nil) {
			n.disk.hang()
		}
		c.write()
		time.Sleep(5 * time.Minute)
		for _, n := range c.others(nil) {
			assert.NoError(t, n.died())
			n.disk.resume()
		}
		time.Sleep(5 * time.Second)
		c.leader().apply(t, "after")
	})
}

func TestStallsOfAFewSecondsDoNotMakeLeadershipFlap(t *testing.T) {
	inTrio(t, nil, func(c *trio) {
		var changes atomic.Int64
		for _, n := range c.others(nil) {
			seen := make(chan raft.Observation, 100)
			n.raft.RegisterObserver(raft.NewObserver(seen, false, func(o *raft.Observation) bool {
				if o.Data == raft.Leader {
					changes.Add(1)
				}
				return false
			}))
		}
		slow := c.leader()
		changes.Store(0)
		for range 5 {
			slow.disk.hang()
			for range 6 {
				c.write()
				time.Sleep(500 * time.Millisecond)
			}
			slow.disk.resume()
			for range 27 {
				c.write()
				time.Sleep(time.Second)
			}
		}
		assert.EqualValues(t, 1, changes.Load(), "leadership moves away from the slow disk and stays")
		assert.NotSame(t, slow, c.leader())
		assert.NoError(t, slow.died())
	})
}

// write has the leader write an entry.
func (c *trio) write() {
	for _, n := range c.others(nil) {
		if n.raft.State() == raft.Leader {
			n.raft.Apply([]byte("x"), time.Second)
		}
	}
}
