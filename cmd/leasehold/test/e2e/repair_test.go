package e2e

import (
	"bytes"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The log of a stopped node is damaged. The node does not start and names the file; after leasehold repair and an ordinary start it votes
// again. Then it is killed and removed, and a new node takes its place. Clients of the other nodes get no errors meanwhile.
func TestADamagedNodeIsRepairedAndADeadOneReplaced(t *testing.T) {
	const rate = 100
	c := startCluster(t)
	leader, k := c.leader()
	load := c.renewNamed("others", others(k), 10, rate)

	ended := c.nextEnd(k)
	c.signal(k, syscall.SIGTERM)
	require.Eventually(t, ended, patience, 10*time.Millisecond)
	data := c.path(nodeName(k), "data")
	segments, err := filepath.Glob(filepath.Join(data, "segments", "*.wal"))
	require.NoError(t, err)
	require.NotEmpty(t, segments)
	log, err := os.ReadFile(segments[0])
	require.NoError(t, err)
	log[len(bytes.TrimRight(log, "\x00"))/2] ^= 1 // zeros fill the room after the entries
	require.NoError(t, os.WriteFile(segments[0], log, 0o600))
	err = c.tryRestart(k)
	require.ErrorContains(t, err, segments[0])
	require.ErrorContains(t, err, "leasehold repair")

	said := c.ours("repair", "--data-dir", data, "--id", nodeName(k), "--kubeconfig", c.path("kubeconfig"))
	t.Log(said)
	assert.Contains(t, said, nodeName(k)+" is no longer a member")
	c.restart(k)
	require.Eventually(t, func() bool { return assert.ObjectsAreEqual(voters(1, 2, 3), c.members()) }, patience, 100*time.Millisecond)
	load.more(t, rate)

	c.kill(k)
	c.ours("cluster", "remove", nodeName(k), "--kubeconfig", c.path("kubeconfig"))
	c.joinNode(4, leader)
	kept := voters(append(others(k), 4)...)
	require.Eventually(t, func() bool { return assert.ObjectsAreEqual(kept, c.members()) }, patience, 100*time.Millisecond)
	c.awaitReady(4)
	load.more(t, rate)
	load.stop()
	assert.Empty(t, load.failures(), "clients of the other nodes had errors")
	t.Logf("%d acknowledged, longest gap %s", load.acknowledged(), load.longestGap().Round(time.Millisecond))
}
