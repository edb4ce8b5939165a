package cluster_test

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
)

// corruptLog corrupts a significant byte in a stopped node's log.
func (v *tlsCluster) corruptLog(id string) (path string) {
	v.t.Helper()
	path = filepath.Join(v.dirs[id], "raft.db")
	data, err := os.ReadFile(path)
	require.NoError(v.t, err)
	data[16+40] ^= 1 // in the first meta page
	require.NoError(v.t, os.WriteFile(path, data, 0o600))
	return path
}

// tryOpen opens a node's directory, which must fail, and returns the error.
func (v *tlsCluster) tryOpen(id string, initial map[string]string, join ...string) error {
	v.t.Helper()
	certificate := v.certificates[id]
	_, err := cluster.OpenDirectory(longContext(v.t), cluster.Directory{
		Config: cluster.Config{ID: id, Initial: initial, Join: join, Dir: v.dirs[id], Exit: func(error) {}, Logger: hclog.NewNullLogger()},
		Port:   listenAt(v.t, "127.0.0.1:0"), DialPeer: networkOf(v.t).Dial,
		Certificate: func() *tls.Certificate { return &certificate }, Roots: func() *x509.CertPool { return v.roots },
	})
	require.Error(v.t, err)
	return err
}

// empty repairs a node's directory without asking the cluster.
func (v *tlsCluster) empty(id string, join ...string) (kept string) {
	v.t.Helper()
	r, err := cluster.BeginRepair(v.dirs[id], id, hclog.NewNullLogger())
	require.NoError(v.t, err)
	kept, err = r.Empty(join, false, nil, time.Now())
	require.NoError(v.t, err)
	require.NoError(v.t, r.Close())
	return kept
}

func TestARepairedNodeIsFilledByItsPeersAndVotesAgain(t *testing.T) {
	simulate(t, func(t *testing.T) {
		v := newTLSCluster(t, "a", "b", "c")
		addresses := v.formed()
		_, err := v.nodes["c"].Propose(longContext(t), create("before", "value"))
		require.NoError(t, err)
		v.close("c")
		_, err = cluster.BeginRepair(v.dirs["c"], "c", hclog.NewNullLogger())
		require.ErrorIs(t, err, cluster.ErrSound)

		path := v.corruptLog("c")
		damaged, err := os.ReadFile(path)
		require.NoError(t, err)
		err = v.tryOpen("c", addresses)
		require.ErrorContains(t, err, path)
		require.ErrorContains(t, err, "leasehold repair")

		r, err := cluster.BeginRepair(v.dirs["c"], "c", hclog.NewNullLogger())
		require.NoError(t, err)
		require.ErrorContains(t, r.Fault(), path)
		require.False(t, r.Begun())
		require.ErrorContains(t, v.tryOpen("c", addresses), "in use by another process")
		_, err = v.nodes["a"].RemoveMember(longContext(t), "c", false)
		require.NoError(t, err)
		kept, err := r.Empty([]string{addresses["b"]}, false, nil, time.Date(2026, 3, 4, 5, 6, 7, 0, time.UTC))
		require.NoError(t, err)
		require.NoError(t, r.Close())
		require.Equal(t, filepath.Join(v.dirs["c"], "damaged-20260304T050607Z"), kept)
		still, err := os.ReadFile(filepath.Join(kept, "raft.db"))
		require.NoError(t, err)
		require.Equal(t, damaged, still)

		ports, _ := v.ports("c")
		v.open("c", ports["c"], addresses) // with the same members as before
		v.await("a", "c", "voter")
		v.awaitReady("c")
		require.NoError(t, v.nodes["c"].Barrier(longContext(t)))
		require.Equal(t, "value", stored(v.nodes["c"], "before"))
		v.close("a") // now the majority needs c
		_, err = v.nodes["c"].Propose(longContext(t), create("after", "value"))
		require.NoError(t, err)

		v.close("c")
		ports, _ = v.ports("c")
		v.open("c", ports["c"], addresses)
		v.awaitReady("c")
		require.NoFileExists(t, filepath.Join(v.dirs["c"], "rejoin"))
	})
}

// If the cluster has not first removed the node, it would count the node's vote twice.
func TestADirectoryThatWasEmptiedWithoutARemovalIsRefusedByTheCluster(t *testing.T) {
	simulate(t, func(t *testing.T) {
		v := newTLSCluster(t, "a", "b", "c")
		addresses := v.formed()
		v.close("c")
		v.corruptLog("c")
		v.empty("c", addresses["a"])
		ports, _ := v.ports("c")
		ended := make(chan error, 1)
		v.open("c", ports["c"], addresses, func(c *cluster.Config) { c.Exit = func(err error) { ended <- err } })
		select {
		case err := <-ended:
			require.ErrorIs(t, err, cluster.ErrWiped)
			require.ErrorContains(t, err, "leasehold repair")
		case <-time.After(clustertest.Patience):
			require.FailNow(t, "it was not refused")
		}
		v.close("c")

		_, err := v.nodes["a"].RemoveMember(longContext(t), "c", false)
		require.NoError(t, err)
		v.empty("c", addresses["a"])
		ports, _ = v.ports("c")
		v.open("c", ports["c"], addresses)
		v.await("a", "c", "voter")
	})
}

// Wherever a repair was interrupted, the next start refuses the directory or joins the cluster, and a second repair
// loses nothing.
func TestARepairThatWasInterruptedIsGoneOnWith(t *testing.T) {
	simulate(t, func(t *testing.T) {
		files := []string{"raft.db", "snapshots", "incarnation", "differs"} // in the order in which they are laid aside
		for moved := range len(files) {
			v := newTLSCluster(t, "a")
			listeners, addresses := v.ports("a")
			v.open("a", listeners["a"], addresses)
			v.awaitReady("a")
			v.close("a")
			dir := v.dirs["a"]
			require.NoError(t, os.MkdirAll(filepath.Join(dir, "snapshots", "2-5-1700000000000"), 0o700))
			require.NoError(t, os.WriteFile(filepath.Join(dir, "differs"), []byte("why\n"), 0o600))

			kept := v.empty("a", "127.0.0.1:1")
			for _, file := range files[moved:] {
				require.NoError(t, os.Rename(filepath.Join(kept, file), filepath.Join(dir, file)))
			}
			require.ErrorContains(t, v.tryOpen("a", addresses), "leasehold repair")
			r, err := cluster.BeginRepair(dir, "a", hclog.NewNullLogger())
			require.NoError(t, err)
			assert.True(t, r.Begun())
			again, err := r.Empty([]string{"127.0.0.1:1"}, false, nil, time.Now())
			require.NoError(t, err)
			require.NoError(t, r.Close())
			for i, file := range files {
				where := again
				if i < moved {
					where = kept
				}
				_, err := os.Stat(filepath.Join(where, file))
				assert.NoError(t, err)
				assert.NoFileExists(t, filepath.Join(dir, file))
			}
		}
	})
}

func TestADirectoryIsRepairedForItsNodeAlone(t *testing.T) {
	simulate(t, func(t *testing.T) {
		v := newTLSCluster(t, "a")
		listeners, addresses := v.ports("a")
		v.open("a", listeners["a"], addresses)
		v.awaitReady("a")
		v.close("a")
		require.NoError(t, os.WriteFile(filepath.Join(v.dirs["a"], "differs"), []byte("why\n"), 0o600))
		r, err := cluster.BeginRepair(v.dirs["a"], "b", hclog.NewNullLogger())
		require.NoError(t, err)
		require.Equal(t, "a", r.Owner())
		require.NoError(t, r.Close())

		v.empty("a", "127.0.0.1:1")
		_, err = cluster.BeginRepair(v.dirs["a"], "b", hclog.NewNullLogger())
		require.ErrorContains(t, err, "prepared for node a")
		_, err = cluster.BeginRepair(filepath.Join(v.dirs["a"], "elsewhere"), "a", hclog.NewNullLogger())
		require.ErrorIs(t, err, os.ErrNotExist)
		prepared := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(prepared, "restored"), nil, 0o600))
		_, err = cluster.BeginRepair(prepared, "a", hclog.NewNullLogger())
		require.ErrorContains(t, err, "move the directory aside and repair an empty one")

		r, err = cluster.BeginRepair(v.dirs["a"], "a", hclog.NewNullLogger())
		require.NoError(t, err)
		defer r.Close()
		require.True(t, r.Begun())
		require.NoError(t, r.Fault())
	})
}

func TestARepairedNonvoterWaitsForItsPromotion(t *testing.T) {
	simulate(t, func(t *testing.T) {
		v := newTLSCluster(t, "a", "b", "c", "d")
		addresses := v.formed()
		r, err := cluster.BeginRepair(v.dirs["d"], "d", hclog.NewNullLogger())
		require.NoError(t, err)
		kept, err := r.Empty([]string{addresses["a"]}, true, nil, time.Now())
		require.NoError(t, err)
		require.Empty(t, kept)
		require.NoError(t, r.Close())
		ports, _ := v.ports("d")
		v.open("d", ports["d"], nil)
		v.awaitReady("d")
		members, err := v.nodes["a"].Members(longContext(t))
		require.NoError(t, err)
		require.Equal(t, "by command", members[3].Promotion)
	})
}
