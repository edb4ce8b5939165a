package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// A node of a restored cluster is started with its directory from before the restore. It exits with a status other than 0, and the
// commands in its log repair it.
func TestANodeWithADirectoryFromBeforeARestoreSaysWhatHelps(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	saved, former := c.path("saved.backup"), filepath.Join(t.TempDir(), "former")
	c.ours("snapshot", "save", saved, "--kubeconfig", c.path("kubeconfig"))
	c.stop()
	data := c.path("node-3", "data")
	require.NoError(t, os.Rename(data, former))
	for k := range 2 {
		require.NoError(t, os.RemoveAll(c.path(nodeName(k+1), "data")))
	}
	initial := fmt.Sprintf("node-1=127.0.0.1:%d,node-2=127.0.0.1:%d,node-3=127.0.0.1:%d", c.port+100, c.port+101, c.port+102)
	c.ours("snapshot", "restore", saved, "--data-dir", c.path("node-1", "data"), "--id", "node-1", "--initial-cluster", initial)
	c.start()

	ended := c.nextEnd(3)
	c.signal(3, syscall.SIGTERM)
	require.Eventually(t, ended, patience, 10*time.Millisecond)
	require.NoError(t, os.RemoveAll(data))
	require.NoError(t, os.Rename(former, data))
	ended = c.nextEnd(3)
	_ = c.tryRestart(3) // it may serve for a moment
	require.Eventually(t, ended, patience, 10*time.Millisecond)
	assert.Contains(t, c.said(), "node-3: ended (exit status 1)")
	assert.Contains(t, c.file("node-3", "log"), "if that is lost, move away what this one holds, and let the peers fill it (`leasehold repair --data-is-lost`)")

	require.NoError(t, os.Rename(data, former))
	require.NoError(t, os.Mkdir(data, 0o700))
	c.ours("repair", "--data-is-lost", "--data-dir", data, "--id", "node-3", "--kubeconfig", c.path("kubeconfig"))
	c.restart(3)
	require.Eventually(t, func() bool { return assert.ObjectsAreEqual(voters(1, 2, 3), c.members()) }, patience, 100*time.Millisecond)
}
