package cluster_test

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/fsm"
)

// One node still has its old directory after a restore, and knows the other nodes by their old directories. They must
// wait and say what to do, and must not conclude that they were wiped.
func TestARestoredClusterWaitsUntilAnOldDirectoryHasGone(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var seed atomic.Pointer[fsm.State]
		c := clustertest.New(t, 3, clustertest.Options{Pipes: true, Change: func(config *cluster.Config) {
			config.SnapshotBytes = 64 << 10
			if config.ID == "node-1" {
				config.Seed = seed.Load()
			}
		}})
		c.WaitReady()
		for _, name := range []string{"a", "b", "c", "d"} {
			_, err := c.Node(1).Propose(longContext(t), create(name, strings.Repeat("x", 32<<10)))
			require.NoError(t, err)
		}
		c.Eventually(func() error {
			if c.Node(3).Status().SnapshotIndex == 0 {
				return errors.New("no snapshot yet")
			}
			return nil
		})
		state := c.Node(1).State()
		for number := range 3 {
			c.Stop(number + 1)
		}
		seed.Store(state)
		c.Wipe(1)
		c.Wipe(2)
		for number := range 3 {
			c.Start(number + 1)
		}
		for _, waiting := range []int{1, 2} {
			c.Eventually(func() error {
				if err := c.Node(waiting).Ready(); !strings.Contains(err.Error(), "restart node-3 with a new, empty data directory") {
					return err
				}
				return nil
			})
		}
		c.Stop(3)
		c.Wipe(3)
		c.Start(3)
		c.WaitReady()
		require.Equal(t, strings.Repeat("x", 32<<10), stored(c.Node(3), "d"))
	})
}
