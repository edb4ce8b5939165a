package cluster_test

import (
	"context"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest/skip"
)

// In these tests, c is recovered and then joined by new hosts, so a and b are still a majority of the old cluster.

// formedWithSpares returns the running cluster of a, b and c, with certificates for further nodes.
func formedWithSpares(t *testing.T, spares ...string) (*tlsCluster, map[string]string) {
	v := newTLSCluster(t, append([]string{"a", "b", "c"}, spares...)...)
	ports, addresses := v.ports("a", "b", "c")
	for id, port := range ports {
		v.open(id, port, addresses)
	}
	v.awaitReady("a", "b", "c")
	return v, addresses
}

type grownCluster struct {
	*tlsCluster
	old    map[string]string // the addresses of a, b and c
	joined map[string]string // those of the new hosts
}

func withRecoveredNode(t *testing.T, spares ...string) *grownCluster {
	v, addresses := formedWithSpares(t, spares...)
	v.close("a", "b", "c")
	require.NoError(t, v.recoverFrom("c", addresses, false))
	return &grownCluster{v, addresses, make(map[string]string)}
}

func withGrownCluster(t *testing.T, newHosts ...string) *grownCluster {
	g := withRecoveredNode(t, newHosts...)
	g.reopen(g.old, "c")
	g.grow(newHosts...)
	return g
}

func (g *grownCluster) grow(ids ...string) {
	g.awaitReady("c")
	for _, id := range ids {
		port := listenAt(g.t, "127.0.0.1:0")
		g.joined[id] = port.Addr().String()
		g.join(id, port, g.old["c"])
		g.await("c", id, "voter")
	}
	g.put("c", "recovered")
}

// restart opens closed nodes with their usual flags. Those of a new host list only c.
func (g *grownCluster) restart(ids ...string) {
	for _, id := range ids {
		if address, isNew := g.joined[id]; isNew {
			g.join(id, listenAt(g.t, address), g.old["c"])
		} else {
			g.reopen(g.old, id)
		}
	}
}

func TestAGrownClusterYieldsAsAWhole(t *testing.T) {
	skip.UnderRace(t)
	simulate(t, func(t *testing.T) {
		g := withGrownCluster(t, "d")
		highest := g.nodes["c"].State().Revision()
		g.close("c", "d")
		g.restart("a", "b")
		g.put("a", "meanwhile")
		g.close("a", "b")

		g.restart("d")
		time.Sleep(10 * time.Second)
		g.restart("c")
		g.neverServes("c", "d")
		g.awaitNotReady("d", "waiting for the former members")
		g.restart("a", "b")
		g.awaitNotReady("c", staysOut)
		g.awaitNotReady("d", staysOut)
		g.awaitRevisionAbove("a", highest)
		assert.True(t, g.hasObject("a", "meanwhile"))
	})
}

func TestAStartReplacesNoServingClusterAlthoughOtherMembersStayedUp(t *testing.T) {
	skip.Slow(t)
	t.Parallel()
	for name, newHosts := range map[string][]string{"two": {"d"}, "three": {"d", "e"}} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				g := withGrownCluster(t, newHosts...)
				g.close("c")
				g.restart("a", "b")
				g.put("a", "meanwhile")
				time.Sleep(3 * time.Second)
				g.restart("c")
				g.neverServes(append(newHosts, "c")...)
				g.awaitRevisionAbove("a", g.nodes["c"].State().Revision())
				assert.True(t, g.hasObject("a", "meanwhile"))
			})
		})
	}
}

// cutFrom makes a node's dials of some addresses fail while cut is true.
func cutFrom(t *testing.T, cut *atomic.Bool, addresses ...string) func(*cluster.Config) {
	return func(c *cluster.Config) {
		c.Simulation.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			if cut.Load() && slices.Contains(addresses, address) {
				return nil, net.ErrClosed
			}
			return networkOf(t).Dial(ctx, "tcp", address)
		}
	}
}

// a and b have had a leader behind a partition, before the operator completed the recovery.
func TestALeftoverHostDoesNotStopACompletedRecovery(t *testing.T) {
	skip.Slow(t)
	simulate(t, func(t *testing.T) {
		g := withRecoveredNode(t, "d", "e")
		var cut atomic.Bool
		cut.Store(true)
		g.open("c", listenAt(t, g.old["c"]), g.old, cutFrom(t, &cut, g.old["a"], g.old["b"]))
		g.awaitReady("c")
		for _, id := range []string{"a", "b"} {
			g.open(id, listenAt(t, g.old[id]), g.old, cutFrom(t, &cut, g.old["c"]))
		}
		g.awaitReady("a", "b")
		g.close("a", "b")
		cut.Store(false)
		g.grow("d", "e")

		g.close("c", "d", "e")
		g.restart("a", "c", "d", "e")
		g.put("c", "at once")
		g.awaitNotReady("a", "was replaced")
		time.Sleep(10 * time.Second)
		g.put("c", "later")
	})
}

func TestADrillOnAFormerHostDoesNotStopACompletedRecovery(t *testing.T) {
	skip.Slow(t)
	simulate(t, func(t *testing.T) {
		g := withGrownCluster(t, "d", "e")
		g.restoreInto("a", only(g.old, "a"), g.nodes["c"], g.nodes["c"].Ancestry())
		g.reopen(only(g.old, "a"), "a")
		g.awaitReady("a")
		g.put("c", "beside the drill")
		g.close("c", "d", "e")
		g.restart("c", "d", "e")
		time.Sleep(10 * time.Second)
		g.put("c", "later")
	})
}

func TestADrillOfABackupFromBeforeTheRecoveryDoesNotStopACompletedOne(t *testing.T) {
	skip.Slow(t)
	simulate(t, func(t *testing.T) {
		g := withGrownCluster(t, "d", "e")
		_, oldCluster, _ := strings.Cut(g.nodes["c"].Ancestry(), ",")
		g.restoreInto("a", only(g.old, "a"), g.nodes["c"], oldCluster)
		g.reopen(only(g.old, "a"), "a")
		g.awaitReady("a")
		time.Sleep(10 * time.Second)
		g.put("c", "beside the drill")
		g.close("c", "d", "e")
		g.restart("c", "d", "e")
		time.Sleep(10 * time.Second)
		g.put("c", "later")
	})
}

func TestACompletedRecoveryYieldsToALaterOneThatBeganWhileItWasDown(t *testing.T) {
	skip.Slow(t)
	simulate(t, func(t *testing.T) {
		g := withGrownCluster(t, "d", "e")
		g.close("c", "d", "e")
		require.NoError(t, g.recoverFrom("a", g.old, false))
		g.restart("a")
		g.put("a", "later")
		g.close("a")
		g.restart("a", "c", "d", "e")
		g.awaitNotReady("c", staysOut)
		g.awaitNotReady("a", "waiting for the former members") // and does not take their election for service
		g.neverServes("c", "d", "e")
		g.restart("b")
		g.awaitReady("a")
		assert.True(t, g.hasObject("a", "later"))
	})
}

func TestACompletedRecoverySuspendsAReinstalledFormerHost(t *testing.T) {
	skip.Slow(t)
	simulate(t, func(t *testing.T) {
		g := withGrownCluster(t, "d", "e")
		g.dirs["a"] = t.TempDir()
		g.reopen(only(g.old, "a"), "a")
		g.awaitNotReady("a", "bootstrapped its own cluster")
		g.neverServes("a")
		g.put("c", "later")
	})
}

// The flags still list a and b, and f joins after the cluster has shrunk.
func TestACompletedRecoveryWaitsForNobodyAfterItHasShrunk(t *testing.T) {
	skip.Slow(t)
	simulate(t, func(t *testing.T) {
		g := withRecoveredNode(t, "d", "e", "f")
		g.reopen(g.old, "c")
		g.grow("d", "e")
		time.Sleep(3 * time.Second) // the nodes store what they know
		for _, id := range []string{"e", "d"} {
			_, err := g.nodes["c"].RemoveMember(longContext(t), id, true)
			require.NoError(t, err)
			g.close(id)
		}
		g.grow("f")
		time.Sleep(3 * time.Second)
		g.close("c", "f")
		g.restart("c")
		g.open("f", listenAt(t, g.joined["f"]), nil, func(c *cluster.Config) { c.Join = []string{g.old["a"], g.old["b"], g.old["c"]} })
		time.Sleep(10 * time.Second)
		g.put("c", "later")
	})
}
