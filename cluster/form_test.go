package cluster_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/fsm"
)

// The member that forms the cluster may crash between any two of its writes. By then it knows the incarnations of the
// other members, which may have joined before it comes back.
func TestFormingIsFinishedAfterACrash(t *testing.T) {
	for _, term := range []uint64{0, 1} {
		t.Run(fmt.Sprintf("in term %d", term), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := clustertest.New(t, 3, clustertest.Options{Memory: true, Change: func(config *cluster.Config) {
					if config.ID != "node-1" {
						return
					}
					dial, calls := config.Dial, atomic.Int32{}
					config.Dial = func(ctx context.Context, id string) (net.Conn, error) {
						if calls.Add(1) <= 2 {
							return nil, errors.New("let the others ask first")
						}
						return dial(ctx, id)
					}
					var members []string
					for id := range config.Initial {
						members = append(members, fmt.Sprintf("%q: %q", id, strings.Replace(config.Incarnation, "node-1", id, 1)))
					}
					forming := "{" + strings.Join(members, ",") + "}"
					require.NoError(t, config.Stable.Set([]byte("LeaseholdForming"), []byte(forming)))
					if term > 0 {
						require.NoError(t, config.Stable.SetUint64([]byte("CurrentTerm"), term))
					}
				}})
				c.WaitReady()
				_, err := c.Node(2).Propose(longContext(t), create("first", "value"))
				require.NoError(t, err)
				c.Close()
			})
		})
	}
}

// Two members with different initial members would each form a cluster of its own with the third.
func TestDifferentInitialMembersFormNothing(t *testing.T) {
	simulate(t, func(t *testing.T) {
		members := func(numbers ...int) map[string]string {
			initial := map[string]string{}
			for _, number := range numbers {
				initial[fmt.Sprintf("node-%d", number)] = fmt.Sprintf("node-%d.example:7000", number)
			}
			return initial
		}
		var agreed atomic.Bool
		c := clustertest.New(t, 4, clustertest.Options{Memory: true, Change: func(config *cluster.Config) {
			config.Initial = members(1, 2, 3)
			if !agreed.Load() && (config.ID == "node-2" || config.ID == "node-4") {
				config.Initial = members(2, 3, 4)
			}
		}})
		for number, other := range map[int]int{1: 2, 2: 3} {
			c.Eventually(func() error {
				err := c.Node(number).Ready()
				if err == nil || !strings.Contains(err.Error(), "set the same --initial-cluster on all nodes") {
					return fmt.Errorf("node-%d: %w", number, err)
				}
				assert.ErrorContains(t, err, fmt.Sprintf("node-%d was started with the members", other))
				return nil
			})
		}
		agreed.Store(true)
		c.Stop(4)
		c.Stop(2)
		c.Start(2)
		c.WaitReady()
	})
}

// seed returns the state of node as a backup would hold it, at a revision far ahead.
func seed(t *testing.T, node *cluster.Node, revision uint64) *fsm.State {
	var snapshot bytes.Buffer
	require.NoError(t, fsm.Dump(&snapshot, node.State(), revision, 0, 0))
	state, err := fsm.Load(&snapshot)
	require.NoError(t, err)
	return state
}

func TestANewClusterBeginsWithARestoredState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		former := clustertest.New(t, 1, clustertest.Options{Memory: true})
		former.WaitReady()
		for _, name := range []string{"a", "b", "gone"} {
			_, err := former.Node(1).Propose(longContext(t), create(name, "value of "+name))
			require.NoError(t, err)
		}
		gone := create("gone", "")
		gone.Op = fsm.OpDelete
		_, err := former.Node(1).Propose(longContext(t), gone)
		require.NoError(t, err)
		const revision = 1_000_000
		state := seed(t, former.Node(1), revision)
		former.Close()

		c := clustertest.New(t, 3, clustertest.Options{Memory: true, Change: func(config *cluster.Config) {
			if config.ID == "node-1" {
				config.Seed = state
			}
		}})
		c.WaitReady()
		result, err := c.Node(2).Propose(longContext(t), create("c", "value of c"))
		require.NoError(t, err)
		require.Greater(t, result.Revision, uint64(revision))
		for i, node := range c.Nodes() {
			require.NoError(t, node.Barrier(longContext(t)))
			for _, name := range []string{"a", "b", "c"} {
				require.Equal(t, "value of "+name, stored(node, name), "node %d", i+1)
			}
			require.Equal(t, 3, node.State().Len())
			require.EqualValues(t, revision, node.History().Oldest(), "all that was known before has expired")
		}

		// The seed is still in the configuration when the members start again, as if its file had been left behind.
		for i := range 3 {
			c.Stop(i + 1)
			c.Start(i + 1)
		}
		c.WaitReady()
		require.NoError(t, c.Node(1).Barrier(longContext(t)))
		require.Equal(t, 3, c.Node(1).State().Len())
		c.Close()
	})
}

func TestOnlyTheMemberThatFormsTheClusterMayBringAState(t *testing.T) {
	config := cluster.Config{ID: "b", Initial: map[string]string{"a": "", "b": ""}, Seed: fsm.New(fsm.Options{}).State()}
	require.ErrorContains(t, config.Validate(), `only "a" forms the cluster`)
	config.ID = "a"
	require.NotContains(t, config.Validate().Error(), "forms")
}

func TestAllWhoAreAwaitedAreNamed(t *testing.T) {
	c := clustertest.New(t, 3, clustertest.Options{Memory: true, Change: func(config *cluster.Config) {
		if config.ID == "node-1" {
			config.Dial = func(context.Context, string) (net.Conn, error) { return nil, errors.New("nobody is there") }
		}
	}})
	c.Eventually(func() error {
		if err := c.Node(1).Ready(); err == nil || !strings.Contains(err.Error(), "waiting for node-2, node-3: ") {
			return fmt.Errorf("node-1: %w", err)
		}
		return nil
	})
	assert.Equal(t, "waiting", c.Node(1).Status().Role)
}
