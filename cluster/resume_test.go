package cluster_test

import (
	"archive/zip"
	"context"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/backup"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/cluster/clustertest/skip"
)

const staysOut = "stays out and keeps its data"

// withStoppedRecovery returns three closed nodes. c was recovered, and has acknowledged the write "recovered" at the returned revision.
func withStoppedRecovery(t *testing.T) (v *tlsCluster, addresses map[string]string, highest uint64) {
	v, addresses = withWrite(t)
	v.close("a", "b", "c")
	require.NoError(t, v.recoverFrom("c", addresses, false))
	v.reopen(addresses, "c")
	v.put("c", "recovered")
	highest = v.nodes["c"].State().Revision()
	v.close("c")
	return v, addresses, highest
}

// awaitRevisionAbove waits until a node serves above a revision.
func (v *tlsCluster) awaitRevisionAbove(id string, revision uint64) {
	v.t.Helper()
	require.NoError(v.t, v.nodes[id].WaitRevision(longContext(v.t), revision+1))
	v.awaitReady(id)
}

// neverServes checks that nodes reject reads for longer than any check or suspension takes.
func (v *tlsCluster) neverServes(ids ...string) {
	v.t.Helper()
	for end := time.Now().Add(2 * cluster.FormerHoldersWait); time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
		for _, id := range ids {
			require.Error(v.t, v.nodes[id].Ready(), id)
		}
	}
}

func only(addresses map[string]string, id string) map[string]string {
	return map[string]string{id: addresses[id]}
}

func TestARestartYieldsToAClusterThatServes(t *testing.T) {
	simulate(t, func(t *testing.T) {
		v, addresses, highest := withStoppedRecovery(t)
		v.reopen(addresses, "a", "b")
		v.put("a", "meanwhile")
		v.reopen(addresses, "c")
		v.neverServes("c")
		v.awaitNotReady("c", staysOut)
		v.awaitRevisionAbove("a", highest)
		v.awaitRevisionAbove("b", highest)
		assert.True(t, v.hasObject("b", "meanwhile"))
		assert.Zero(t, v.nodes["a"].State().Move(), "no migration seems to have begun")
		assert.NotEmpty(t, stored(v.nodes["c"], "recovered"))
		raised := v.nodes["a"].State().Revision()

		v.close("a", "b", "c")
		v.reopen(only(addresses, "c"), "c")
		v.neverServes("c")
		v.close("c")
		assert.ErrorContains(t, v.recoverFrom("c", addresses, false), "lacks its writes")
		require.NoError(t, v.recoverFrom("c", addresses, true))
		v.reopen(addresses, "c")
		assert.True(t, v.hasObject("c", "recovered"))
		assert.Greater(t, v.nodes["c"].State().Revision(), raised)
		v.reopen(addresses, "a", "b")
		v.awaitNotReady("a", "was replaced")
		v.awaitNotReady("b", "was replaced")
	})
}

func TestARestartBeforeTheOldHostsWaitsForThem(t *testing.T) {
	simulate(t, func(t *testing.T) {
		v, addresses, highest := withStoppedRecovery(t)
		v.reopen(addresses, "a", "b")
		v.put("a", "meanwhile")
		require.True(t, v.hasObject("b", "meanwhile"))
		v.close("a", "b")

		v.reopen(addresses, "c")
		v.neverServes("c")
		assert.ElementsMatch(t, []string{addresses["a"], addresses["b"]}, v.nodes["c"].Status().FormerAwaited)
		v.reopen(addresses, "a") // it has no leader, but its log shows that it had one
		v.awaitNotReady("c", staysOut)
		v.awaitNotReady("a", "raising the revision")
		time.Sleep(3 * time.Second) // a stores that
		v.close("a", "c")
		v.reopen(addresses, "a", "b")
		v.awaitReady("b")
		assert.Greater(t, v.nodes["b"].State().Revision(), highest, "from the first write on")
		v.awaitReady("a")
		assert.True(t, v.hasObject("a", "meanwhile"))
	})
}

func TestARestartResumesOnceTheOldHostsShowThatTheyHaveNotServed(t *testing.T) {
	skip.UnderRace(t)
	simulate(t, func(t *testing.T) {
		v, addresses, _ := withStoppedRecovery(t)
		v.reopen(addresses, "c", "a")
		v.awaitNotReady("a", "was replaced")
		v.awaitNotReady("c", "waiting for the former members at "+addresses["b"]+",")
		_, err := v.recovery("b", addresses).Rejoin(longContext(t), false)
		assert.ErrorContains(t, err, "c has restarted, and waits for the old nodes")
		v.reopen(addresses, "b")
		v.awaitReady("c")
		assert.True(t, v.hasObject("c", "recovered"))

		v.close("b")
		v.rejoin("a", addresses)
		v.await("c", "a", "voter")
		v.close("a", "c")
		v.reopen(addresses, "a", "c")
		v.awaitReady("a", "c") // b cannot have served alone
	})
}

func TestARepeatedRecoveryEndsTheWaitForLostHosts(t *testing.T) {
	skip.UnderRace(t)
	simulate(t, func(t *testing.T) {
		v, addresses, highest := withStoppedRecovery(t)
		require.NoError(t, v.recoverFrom("c", addresses, false))
		v.reopen(addresses, "c")
		assert.True(t, v.hasObject("c", "recovered"))
		assert.Greater(t, v.nodes["c"].State().Revision(), highest)
	})
}

func TestANodeThatListsNoOtherRestartsAloneButDoesNotWin(t *testing.T) {
	skip.UnderRace(t)
	simulate(t, func(t *testing.T) {
		v, addresses, _ := withStoppedRecovery(t)
		v.reopen(addresses, "a", "b")
		v.put("a", "meanwhile")
		v.close("a", "b")

		v.reopen(only(addresses, "c"), "c")
		v.awaitReady("c")
		v.put("c", "resumed")
		v.reopen(addresses, "a", "b")
		v.awaitNotReady("c", staysOut)
		v.awaitRevisionAbove("a", v.nodes["c"].State().Revision())
		assert.True(t, v.hasObject("a", "meanwhile"))
	})
}

func TestARestartYieldsToOldNodesThatServeAlthoughTheyWereRemovedAndRevoked(t *testing.T) {
	skip.Slow(t)
	simulate(t, func(t *testing.T) {
		v, addresses, highest := withStoppedRecovery(t)
		v.revoke("a", "c")
		v.revoke("b", "c")
		v.reopen(addresses, "a", "b")
		v.put("a", "meanwhile")
		v.reopen(only(addresses, "c"), "c")
		v.neverServes("c")
		v.awaitRevisionAbove("a", highest)
		assert.True(t, v.hasObject("a", "meanwhile"))
	})
}

func TestANodeWithoutAConfigurationFileWaitsForTheFormerMembersUnlessJoinOmitsThem(t *testing.T) {
	skip.Slow(t)
	simulate(t, func(t *testing.T) {
		v, addresses := withWrite(t)
		v.close("a", "b", "c")
		old, alone := v.dirs["c"], only(addresses, "c")
		v.dirs["c"] = t.TempDir()
		r := v.recovery("c", alone)
		r.InPlace = false
		_, err := r.FromData(longContext(t), old, backup.Manifest{})
		require.NoError(t, err)
		v.reopen(alone, "c")
		v.awaitReady("c")
		v.close("c")
		v.reopen(alone, "c")
		v.awaitNotReady("c", "waiting for the former members")
		v.close("c")
		v.open("c", listenAt(t, addresses["c"]), alone, func(c *cluster.Config) { c.Join = []string{addresses["c"]} })
		v.awaitReady("c")
	})
}

func TestASingleNodeThatWasRecoveredOnANewHostRestartsByItself(t *testing.T) {
	skip.Slow(t)
	simulate(t, func(t *testing.T) {
		v := newTLSCluster(t, "a")
		v.bootstrapSingleNode()
		v.close("a")
		for _, address := range []string{"127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"} {
			old, moved := v.dirs["a"], map[string]string{"a": address}
			v.dirs["a"] = t.TempDir()
			r := v.recovery("a", moved)
			r.InPlace = false
			_, err := r.FromData(longContext(t), old, backup.Manifest{})
			require.NoError(t, err)
			for range 2 {
				v.reopen(moved, "a")
				v.awaitReady("a")
				v.close("a")
			}
		}
	})
}

func TestARestoredSingleNodeClusterRestartsAtOnceButYieldsToALaterCluster(t *testing.T) {
	skip.UnderRace(t)
	simulate(t, func(t *testing.T) {
		v := newTLSCluster(t, "a", "b", "c")
		initial := v.bootstrapSingleNode()
		state, manifest := v.nodes["a"].State(), backup.Manifest{Ancestry: v.nodes["a"].Ancestry()}
		v.close("a")
		_, err := v.recovery("a", initial).FromBackup(longContext(t), state, manifest)
		require.NoError(t, err)
		v.reopen(initial, "a")
		v.awaitReady("a")
		v.close("a")
		v.reopen(initial, "a")
		v.put("a", "restarted")

		v.close("a")
		restored := v.dirs["a"]
		v.dirs["a"] = t.TempDir()
		ports, addresses := v.ports("b", "c")
		addresses["a"] = initial["a"]
		v.reopen(addresses, "a")
		for id, port := range ports {
			v.open(id, port, addresses)
		}
		v.awaitReady("a", "b", "c")
		v.close("a")
		v.dirs["a"] = restored
		v.reopen(addresses, "a")
		v.awaitNotReady("a", staysOut)
		v.awaitReady("b", "c")
	})
}

// The old nodes do not know the address of c, and so cannot find their successor.
func TestARunningRecoveredNodeYieldsToAnOldClusterThatCannotFindIt(t *testing.T) {
	skip.UnderRace(t)
	simulate(t, func(t *testing.T) {
		v, addresses := withWrite(t)
		v.close("a", "b", "c")
		require.NoError(t, v.recoverFrom("c", addresses, false))
		v.openElsewhere("c")
		v.reopen(addresses, "a", "b")
		v.awaitNotReady("c", "serves at a former member's address")
		v.close("a", "b")
		stopped := time.Now()
		v.awaitReady("c")
		assert.Greater(t, time.Since(stopped), cluster.FormerHoldersWait-time.Second)

		v.put("c", "recovered")
		v.reopen(addresses, "a", "b")
		v.awaitNotReady("c", staysOut)
		v.awaitRevisionAbove("a", v.nodes["c"].State().Revision())
	})
}

func TestAForcedDrillThatYieldsLeavesProductionsRevisionAlone(t *testing.T) {
	skip.Slow(t)
	simulate(t, func(t *testing.T) {
		v, addresses := formedWithSpares(t, "drill")
		ports, drill := v.ports("drill")
		r := v.recovery("drill", drill)
		r.Force, r.Node.Join = true, []string{addresses["a"]}
		_, err := r.FromBackup(longContext(t), v.nodes["a"].State(), backup.Manifest{Ancestry: v.nodes["a"].Ancestry()})
		require.NoError(t, err)
		v.open("drill", ports["drill"], drill)
		v.awaitReady("drill")
		before := v.nodes["a"].State().Revision()
		v.close("drill")
		v.reopen(drill, "drill")
		v.neverServes("drill")
		assert.Equal(t, before, v.nodes["a"].State().Revision())
	})
}

// The node that has yielded still elects itself at each start.
func TestNoClusterYieldsToANodeThatHasYielded(t *testing.T) {
	skip.Slow(t)
	simulate(t, func(t *testing.T) {
		v, addresses, _ := withStoppedRecovery(t)
		v.reopen(addresses, "a", "b")
		v.put("a", "meanwhile")
		v.reopen(addresses, "c")
		v.awaitNotReady("c", staysOut)
		v.close("a", "b", "c")
		require.NoError(t, v.recoverFrom("a", addresses, true))
		v.reopen(addresses, "a")
		v.awaitReady("a")
		v.rejoin("b", addresses)
		v.await("a", "b", "voter")
		v.close("a", "b")
		v.reopen(addresses, "c")
		time.Sleep(5 * time.Second)
		v.reopen(addresses, "a", "b")
		v.awaitReady("a", "b")
	})
}

// a has not served since the recovery, and meets c before c meets the others.
func TestANodeThatStoppedForASuccessorThatThenYieldedRejoinsItsCluster(t *testing.T) {
	skip.Slow(t)
	simulate(t, func(t *testing.T) {
		ids := []string{"a", "b", "c", "d", "e"}
		v := newTLSCluster(t, ids...)
		ports, addresses := v.ports(ids...)
		for id, port := range ports {
			v.open(id, port, addresses)
		}
		v.awaitReady(ids...)
		v.close(ids...)
		require.NoError(t, v.recoverFrom("c", addresses, false))
		v.reopen(addresses, "c")
		v.awaitReady("c")
		v.close("c")
		v.reopen(addresses, "b", "d", "e")
		v.put("b", "meanwhile")
		v.close("b", "d", "e")
		v.reopen(addresses, "c", "a")
		v.awaitNotReady("a", "was replaced")
		v.reopen(addresses, "b", "d", "e")
		v.awaitNotReady("c", staysOut)
		v.awaitReady("b", "d", "e")

		v.close("a")
		repair := v.recovery("a", addresses)
		_, err := repair.Rejoin(longContext(t), false)
		require.ErrorContains(t, err, "repeat the command with --abandon-recovery")
		repair.Abandon, repair.Members = true, v.members("b")
		_, err = repair.Rejoin(longContext(t), false)
		require.NoError(t, err)
		_, err = v.nodes["b"].RemoveMember(longContext(t), "a", false)
		require.NoError(t, err)
		v.reopen(addresses, "a")
		v.awaitReady("a")
		assert.True(t, v.hasObject("a", "meanwhile"))
	})
}

// restoreInto prepares a new directory for the first of the initial members, as snapshot restore does without a configuration file.
func (v *tlsCluster) restoreInto(id string, initial map[string]string, source *cluster.Node, ancestry string) {
	v.t.Helper()
	v.dirs[id] = v.t.TempDir()
	r := v.recovery(id, initial)
	r.InPlace, r.Node.Certificate, r.Node.Roots = false, nil, nil
	_, err := r.FromBackup(longContext(v.t), source.State(), backup.Manifest{Ancestry: ancestry})
	require.NoError(v.t, err)
}

func TestARestoreIntoANewDirectoryHasTheSameChecks(t *testing.T) {
	skip.UnderRace(t)
	simulate(t, func(t *testing.T) {
		v, addresses := withWrite(t)
		source, ancestry := v.nodes["c"], v.nodes["c"].Ancestry()
		v.close("c")
		v.restoreInto("c", only(addresses, "c"), source, ancestry)
		v.reopen(only(addresses, "c"), "c")
		v.awaitNotReady("c", "has a leader again")

		v.close("a", "b", "c")
		v.restoreInto("c", only(addresses, "c"), source, ancestry)
		v.reopen(only(addresses, "c"), "c")
		v.awaitReady("c")
		old := v.images("a", "b")
		old.reopen(addresses, "a", "b")
		old.awaitNotReady("a", "was replaced")
		old.awaitNotReady("b", "was replaced")
		old.close("a", "b")

		v.close("c")
		v.reopen(addresses, "a", "b")
		v.put("a", "meanwhile")
		v.reopen(only(addresses, "c"), "c")
		v.awaitNotReady("c", staysOut)
		v.awaitRevisionAbove("a", v.nodes["c"].State().Revision())
	})
}

// The backup is restored on the new host A, with an emptied c as the second member. Only c gets the old cluster's probes.
func TestARestoreOfSeveralMembersWaitsForTheOldClusterAndReplacesIt(t *testing.T) {
	skip.UnderRace(t)
	simulate(t, func(t *testing.T) {
		v, addresses := formedWithSpares(t, "A")
		v.lead("a")
		ports, restored := v.ports("A")
		restored["c"] = addresses["c"]
		v.restoreInto("A", restored, v.nodes["a"], v.nodes["a"].Ancestry())
		v.close("c")
		v.dirs["c"] = t.TempDir()
		v.reopen(restored, "c")
		v.open("A", ports["A"], restored)
		v.neverServes("A", "c")
		v.awaitNotReady("A", "still contacts c")
		v.put("a", "meanwhile")

		v.close("a", "b")
		stopped := time.Now()
		v.awaitReady("A", "c")
		assert.Greater(t, time.Since(stopped), cluster.FormerHoldersWait)
		v.reopen(addresses, "a", "b")
		v.awaitNotReady("a", "was replaced")
		v.awaitNotReady("b", "was replaced")
	})
}

func TestEveryRestoreWaitsForTheFormerHolders(t *testing.T) {
	skip.UnderRace(t)
	simulate(t, func(t *testing.T) {
		original, addresses := withWrite(t)
		state := original.nodes["c"].State()
		original.close("a", "b", "c")
		silence(t, addresses["a"])
		for _, c := range []struct{ inPlace, force bool }{{true, false}, {true, true}, {false, false}, {false, true}} {
			v := original.images("c")
			require.NoError(t, os.RemoveAll(v.dirs["c"]))
			r := v.recovery("c", only(addresses, "c"))
			r.InPlace, r.Force, r.Node.Join = c.inPlace, c.force, []string{addresses["a"]}
			_, err := r.FromBackup(longContext(t), state, backup.Manifest{})
			require.NoError(t, err)
			started := time.Now()
			v.reopen(only(addresses, "c"), "c")
			v.awaitNotReady("c", "waiting 25s before serving")
			v.awaitReady("c")
			assert.GreaterOrEqual(t, time.Since(started), 25*time.Second, "%+v", c)
			v.close("c")
		}
	})
}

// testdata/yield.zip has directories of nodes whose old cluster had these addresses: a recovered node before and after it yielded, one that has
// shrunk again after it had three members, one that was recovered without a configuration file, and an old node that has yet to raise its revision.
func TestStoredDirectoriesOfARestartOpen(t *testing.T) {
	simulate(t, func(t *testing.T) {
		archive, err := zip.OpenReader("testdata/yield.zip")
		require.NoError(t, err)
		defer archive.Close()
		root := t.TempDir()
		require.NoError(t, os.CopyFS(root, archive))
		addresses := map[string]string{"a": "127.0.0.1:1025", "b": "127.0.0.1:1026", "c": "127.0.0.1:1027"}
		v := newTLSCluster(t, "a", "c")
		listed := addresses
		open := func(id, dir string) {
			v.close(id)
			v.dirs[id] = filepath.Join(root, dir)
			v.open(id, listenAt(t, addresses[id]), listed, func(c *cluster.Config) {
				c.Simulation.Dial = func(context.Context, string) (net.Conn, error) { return nil, net.ErrClosed }
			})
		}
		for dir, reason := range map[string]string{"recovered": "waiting for the former members", "yielded": staysOut} {
			open("c", dir)
			v.awaitNotReady("c", reason)
			require.Eventually(t, func() bool { return stored(v.nodes["c"], "recovered") != "" }, clustertest.Patience, 10*time.Millisecond)
		}
		open("c", "shrunk")
		assert.True(t, v.hasObject("c", "recovered"))
		open("a", "below")
		v.awaitNotReady("a", "raising the revision")
		listed = only(addresses, "c")
		open("c", "unlisted")
		v.awaitNotReady("c", "waiting for the former members")
	})
}
