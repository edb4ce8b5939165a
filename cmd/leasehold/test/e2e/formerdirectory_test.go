package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// A node of a restored cluster is started with its directory from before the restore. It keeps running, logs the cause, and can
// be repaired.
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
	restart := make(chan error, 1)
	go func() { restart <- c.tryRestart(3) }()
	require.Eventually(t, func() bool { return strings.Contains(c.file("node-3", "log"), "different clusters") }, patience, 10*time.Millisecond)
	require.False(t, ended())
	c.signal(3, syscall.SIGTERM)
	require.Eventually(t, ended, patience, 10*time.Millisecond)
	<-restart

	require.NoError(t, os.Rename(data, former))
	require.NoError(t, os.Mkdir(data, 0o700))
	c.ours("repair", "--data-is-lost", "--data-dir", data, "--id", "node-3", "--kubeconfig", c.path("kubeconfig"))
	c.restart(3)
	require.Eventually(t, func() bool { return assert.ObjectsAreEqual(voters(1, 2, 3), c.members()) }, patience, 100*time.Millisecond)
}
