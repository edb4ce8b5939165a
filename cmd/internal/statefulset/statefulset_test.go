package statefulset

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
)

// The tests in cmd/leasehold/test/chart run this package in clusters.

func TestARemovedNodeRejoinsOnlyInAnotherPod(t *testing.T) {
	p := Pod{UID: "6f1c0f0e-8f5b-4c1e-9a57-0d2b6a3c7e11", ID: "n0", Dir: t.TempDir()}
	require.NoError(t, os.CopyFS(p.Dir, os.DirFS("testdata/served")))
	require.ErrorContains(t, p.Rejoin(), "delete the Pod")
	assert.FileExists(t, p.path(incarnationFile))

	p.UID = "another"
	require.NoError(t, p.Rejoin())
	assert.Empty(t, p.servedIn())
	require.NoError(t, p.clearRetired())
	assert.NoFileExists(t, p.path(removedFile))
}

func TestNoClusterFormsOnAVolumeWhoseRestoreHasFailed(t *testing.T) {
	p := Pod{ID: "n0", URL: "https://n0.invalid", Dir: t.TempDir(), Kubeconfig: filepath.Join(t.TempDir(), "kubeconfig"), Logger: hclog.NewNullLogger()}
	require.NoError(t, os.WriteFile(p.Kubeconfig, []byte(`{current-context: c, contexts: [{name: c, context: {cluster: c, user: u}}],
  users: [{name: u, user: {token: t}}], clusters: [{name: c, cluster: {server: "https://n0.invalid"}}]}`), 0o600))
	prepare := func() error {
		_, err := p.prepareOnce(t.Context(), &cluster.Config{Initial: map[string]string{"n0": "n0.invalid:1"}}, true)
		return err
	}
	require.NoError(t, os.CopyFS(p.Dir, os.DirFS("testdata/unrestored")))
	require.ErrorContains(t, prepare(), "its restore has failed")

	require.NoError(t, Restore(p.Dir, func() error { return nil }))
	require.ErrorIs(t, prepare(), errAwaitingFormerHolders)
	require.NoError(t, os.WriteFile(p.path(restoredFile), nil, 0o600))

	require.ErrorIs(t, Restore(p.Dir, func() error { return os.ErrInvalid }), os.ErrInvalid)
	assert.ErrorContains(t, prepare(), "its restore has failed", "the earlier restore is not what was asked for")
}

// A kubeconfig whose only context is the Service must not pass for that of a single replica.
// A recovered node waits at each start for the former members that its configuration lists.
func TestTheOnlyPodListsNoOtherNode(t *testing.T) {
	p := Pod{ID: "n0", URL: "https://n0.invalid", Dir: t.TempDir(), Kubeconfig: filepath.Join(t.TempDir(), "kubeconfig"), Logger: hclog.NewNullLogger()}
	require.NoError(t, os.WriteFile(p.Kubeconfig, []byte(`{current-context: c, contexts: [{name: c, context: {cluster: c, user: u}}],
  users: [{name: u, user: {token: t}}], clusters: [{name: c, cluster: {server: "https://n0.invalid"}}]}`), 0o600))
	require.NoError(t, os.CopyFS(p.Dir, os.DirFS("testdata/served")))
	config := cluster.Config{Initial: map[string]string{"n0": "n0.invalid:1", "n1": "n1.invalid:1", "n2": "n2.invalid:1"}}
	_, err := p.Prepare(t.Context(), &config, func(string) {})
	require.NoError(t, err)
	assert.Equal(t, map[string]string{"n0": "n0.invalid:1"}, config.Initial)
	assert.Empty(t, config.Join)
}

func TestNoClusterFormsUnlessTheKubeconfigListsThePod(t *testing.T) {
	p := Pod{ID: "n0", URL: "https://n0.invalid", Dir: t.TempDir(), Kubeconfig: filepath.Join(t.TempDir(), "kubeconfig"), Logger: hclog.NewNullLogger()}
	prepare := func(server string) (bool, error) {
		require.NoError(t, os.WriteFile(p.Kubeconfig, []byte(`{current-context: c, contexts: [{name: c, context: {cluster: c, user: u}}],
  users: [{name: u, user: {token: t}}], clusters: [{name: c, cluster: {server: "`+server+`"}}]}`), 0o600))
		return p.prepareOnce(t.Context(), &cluster.Config{Initial: map[string]string{"n0": "n0.invalid:1", "n1": "n1.invalid:1"}}, true)
	}
	empty, err := prepare("https://service.invalid")
	require.ErrorContains(t, err, "has no context for")
	assert.True(t, empty)

	_, err = prepare(p.URL)
	require.ErrorIs(t, err, errAwaitingFormerHolders)
}

func TestAnEmptyClusterFormsOnlyAfterAnUnbrokenWaitForFormerHolders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := Pod{ID: "n0", URL: "https://n0.invalid", Dir: t.TempDir(), Kubeconfig: filepath.Join(t.TempDir(), "kubeconfig"), Logger: hclog.NewNullLogger()}
		prepare := func(server string) error {
			require.NoError(t, os.WriteFile(p.Kubeconfig, []byte(`{current-context: c, contexts: [{name: c, context: {cluster: c, user: u}}],
  users: [{name: u, user: {token: t}}], clusters: [{name: c, cluster: {server: "`+server+`"}}]}`), 0o600))
			_, err := p.prepareOnce(t.Context(), &cluster.Config{Initial: map[string]string{"n0": "n0.invalid:1"}}, true)
			return err
		}
		require.ErrorIs(t, prepare(p.URL), errAwaitingFormerHolders)
		time.Sleep(cluster.FormerHoldersWait)
		require.ErrorContains(t, prepare("https://other.invalid"), "has no context for") // the other Pods are unknown, and may be serving

		require.ErrorIs(t, prepare(p.URL), errAwaitingFormerHolders)
		time.Sleep(cluster.FormerHoldersWait - time.Second)
		require.ErrorIs(t, prepare(p.URL), errAwaitingFormerHolders)
		assert.NoFileExists(t, p.path(restoredFile))
		time.Sleep(time.Second)
		require.NoError(t, prepare(p.URL))
		assert.FileExists(t, p.path(restoredFile))
	})
}

func TestTheVolumeStaysLockedWhileItGetsItsFirstState(t *testing.T) {
	p := Pod{ID: "n0", Dir: t.TempDir(), Logger: hclog.NewNullLogger()}
	held, err := cluster.BeginRepair(p.Dir, p.ID, p.Logger)
	require.NoError(t, err)
	defer held.Close()
	require.NoError(t, p.seed(held))
	assert.FileExists(t, p.path(restoredFile))
	assert.NoDirExists(t, p.path(seedDir))
	inUse, err := cluster.InUse(p.Dir)
	require.NoError(t, err)
	assert.True(t, inUse)
}
