package cluster_test

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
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

// heldLog makes writes wait for release while held is set.
type heldLog struct {
	raft.LogStore
	held    atomic.Bool
	release chan struct{}
}

func (l *heldLog) StoreLogs(entries []*raft.Log) error {
	if l.held.Load() {
		<-l.release
	}
	return l.LogStore.StoreLogs(entries)
}

func TestALeaderSendsAnEntryBeforeItsDiskHasItAndCommitsItAfter(t *testing.T) {
	for _, size := range []int{1, 2, 3} {
		synctest.Test(t, func(t *testing.T) {
			var logs []*heldLog
			c := clustertest.New(t, size, clustertest.Options{Memory: true, Change: func(config *cluster.Config) {
				logs = append(logs, &heldLog{LogStore: config.Logs, release: make(chan struct{})})
				config.Logs = logs[len(logs)-1]
			}})
			c.WaitReady()
			time.Sleep(time.Second) // all nodes have opened their sessions
			leader, disk := c.Node(c.Leader()), logs[c.Leader()-1]
			before := leader.Summary()
			disk.held.Store(true)
			answered := make(chan error, 1)
			go func() {
				_, err := leader.Propose(t.Context(), fsm.Command{Op: fsm.OpCreate, Key: fsm.Key{Resource: "leases", Name: "a"}})
				answered <- err
			}()
			time.Sleep(300 * time.Millisecond)
			for _, node := range c.Nodes() {
				assert.Equal(t, before.CommitIndex, node.Summary().CommitIndex)
				assert.True(t, node == leader || node.Summary().LastIndex > before.LastIndex, "each follower has the entry")
			}
			close(disk.release)
			require.NoError(t, <-answered)
		})
	}
}

// The follower's second connection answers its reads, while its first writes still wait for the first one.
func TestWritesDoNotWaitForAnAbandonedDial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var stalling atomic.Value // the ID of the node whose next dial hangs
		c := clustertest.New(t, 3, clustertest.Options{Memory: true, Change: func(config *cluster.Config) {
			dial, self := config.Dial, config.ID
			config.Dial = func(ctx context.Context, id string) (net.Conn, error) {
				if stalling.CompareAndSwap(self, "") {
					<-ctx.Done()
					return nil, ctx.Err()
				}
				return dial(ctx, id)
			}
		}})
		defer c.Close()
		c.WaitReady()
		node := c.Node(c.Follower())
		_, err := node.Propose(longContext(t), create("before", "value"))
		require.NoError(t, err)
		stalling.Store(node.Status().ID)
		node.HangUp(c.Node(c.Leader()).Status().ID)

		var callers sync.WaitGroup
		for i := range 40 {
			ctx, cancel := context.WithTimeout(t.Context(), 2500*time.Millisecond)
			defer cancel()
			callers.Go(func() { _ = node.Barrier(ctx) })
			callers.Go(func() {
				_, err := node.Propose(ctx, create(fmt.Sprint("lease-", i), "value"))
				assert.NoError(t, err)
			})
			time.Sleep(100 * time.Millisecond)
		}
		callers.Wait()
		assert.Empty(t, stalling.Load(), "a dial did hang")
	})
}
