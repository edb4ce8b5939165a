package cluster_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/fsm"
)

// gatedLogs blocks the write of one type of entries until the gate, if there is one, is closed.
type gatedLogs struct {
	raft.LogStore
	gate *atomic.Pointer[chan struct{}]
	of   raft.LogType
}

func (l gatedLogs) StoreLogs(entries []*raft.Log) error {
	if gate := l.gate.Load(); gate != nil && entries[0].Type == l.of {
		<-*gate
	}
	return l.LogStore.StoreLogs(entries)
}

// With one of four voters dead, either of two others may be removed, but not both. The caller of the first removal gives up while the
// disk writes.
func TestAMemberIsNotRemovedByAViewFromBeforeAnotherRemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var gate atomic.Pointer[chan struct{}]
		c := clustertest.New(t, 4, clustertest.Options{Memory: true, Change: func(config *cluster.Config) {
			config.Logs = gatedLogs{config.Logs, &gate, raft.LogConfiguration}
		}})
		c.WaitReady()
		leader := c.Leader()
		_, err := c.Node(leader).AddMember(patient(t), "node-5", "", false) // raises the feature level while all members answer
		require.NoError(t, err)
		dead := leader%4 + 1
		c.Crash(dead)
		time.Sleep(5 * time.Second)
		require.Equal(t, leader, c.Leader())
		first, second := fmt.Sprintf("node-%d", dead%4+1), fmt.Sprintf("node-%d", (dead+1)%4+1)

		closed := make(chan struct{})
		gate.Store(&closed)
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		_, err = c.Node(leader).RemoveMember(ctx, first, false)
		require.ErrorIs(t, err, cluster.ErrUnknownOutcome)
		time.AfterFunc(100*time.Millisecond, func() { close(closed) })
		_, err = c.Node(leader).RemoveMember(patient(t), second, false)
		require.ErrorIs(t, err, cluster.ErrRefused)
		require.Equal(t, "awaited", roles(t, c.Node(leader))[first], "Raft has removed it; asking again has the cluster forget it")
		_, err = c.Node(leader).Propose(patient(t), create("still", "served"))
		require.NoError(t, err)
		c.Close()
	})
}

// The caller that asked for the level gives up while the disk writes.
func TestAnOlderNodeDoesNotJoinBehindALevelThatIsOnItsWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var gate atomic.Pointer[chan struct{}]
		c := clustertest.New(t, 3, clustertest.Options{Memory: true, Change: func(config *cluster.Config) {
			config.Logs = gatedLogs{config.Logs, &gate, raft.LogCommand}
		}})
		c.WaitReady()
		leader := c.Node(c.Leader())
		_, err := leader.AddMember(patient(t), "node-4", "", false)
		require.NoError(t, err)

		closed := make(chan struct{})
		gate.Store(&closed)
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		require.Error(t, leader.RaiseLevel(ctx, fsm.LevelMove))
		time.AfterFunc(50*time.Millisecond, func() { close(closed) })
		require.ErrorContains(t, leader.AdmitAtLevel(patient(t), "node-4", fsm.LevelMembers), "the cluster is at feature level 3")
		_, err = leader.AddMember(patient(t), "node-4", "", false)
		require.NoError(t, err, "the refusal has recorded nothing")
		last := leader.Status().LastIndex
		require.ErrorIs(t, leader.AdmitAtLevel(patient(t), "node-4", fsm.LevelMembers), cluster.ErrRefused)
		require.Equal(t, last, leader.Status().LastIndex, "a node that asks again and again writes nothing")
		c.Close()
	})
}

// A node that hears that it has joined asks no more. The next leader may drop an entry that is not committed, and would never call it.
func TestANodeIsNotAdmittedByAConfigurationThatIsNotCommitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var gate atomic.Pointer[chan struct{}]
		c := clustertest.New(t, 3, clustertest.Options{Memory: true, Change: func(config *cluster.Config) {
			config.Logs = gatedLogs{config.Logs, &gate, raft.LogConfiguration}
		}})
		c.WaitReady()
		leader := c.Leader()
		_, err := c.Node(leader).AddMember(patient(t), "node-4", "", false)
		require.NoError(t, err)

		closed := make(chan struct{})
		gate.Store(&closed)
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		require.Error(t, c.Node(leader).AdmitAtLevel(ctx, "node-4", fsm.LevelNewest))
		c.Isolate(leader)
		close(closed)
		require.Error(t, c.Node(leader).AdmitAtLevel(patient(t), "node-4", fsm.LevelNewest), "no other node has the entry")

		c.Heal()
		c.WaitReady()
		for range 2 { // the second time it is a member already
			require.NoError(t, c.Node(c.Leader()).AdmitAtLevel(patient(t), "node-4", fsm.LevelNewest))
		}
		c.Close()
	})
}
