package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

// serveThree starts three nodes that each have a token file of their own, and returns them once all are ready.
func serveThree(t *testing.T) (*cluster, []*exec.Cmd) {
	t.Helper()
	c := newCluster(t, t.TempDir(), devtest.Ports(t))
	at := func(offset int) string { return devtest.Loopback(c.port + offset) }
	c.ours("pki", "init", "--dir", c.dir)
	c.ours("kubeconfig", "--dir", c.dir, "--user", "admin", "--group", "system:masters", "--out", c.path("kubeconfig"),
		"--server", "https://"+at(0), "--server", "https://"+at(1), "--server", "https://"+at(2))
	var nodes []*exec.Cmd
	for k := range 3 {
		id := fmt.Sprint("n", k+1)
		own := func(name string) string { return c.path(id, name) }
		c.ours("pki", "node", "--dir", c.dir, "--id", id, "--name", "127.0.0.1")
		require.NoError(t, os.WriteFile(own("tokens.csv"), []byte("secret,somebody,1\n"), 0o600))
		node := exec.Command(leasehold, "serve", "--id", id, "--identity", id, "--data-dir", own("data"), "--listen", at(k), "--peer-listen", at(100+k),
			"--tls-cert-file", own("server.crt"), "--tls-private-key-file", own("server.key"), "--client-ca-file", own("ca.crt"), "--token-auth-file", own("tokens.csv"),
			"--peer-cert-file", own("peer.crt"), "--peer-key-file", own("peer.key"), "--peer-ca-file", own("peer-ca.crt"),
			"--initial-cluster", fmt.Sprintf("n1=%s,n2=%s,n3=%s", at(100), at(101), at(102)))
		node.Stderr = t.Output()
		require.NoError(t, node.Start())
		t.Cleanup(func() { _ = node.Process.Kill(); _ = node.Wait() }) // fail when it has ended
		nodes = append(nodes, node)
	}
	statusSays(t, []string{"healthy: all 3 nodes are ready"}, "--kubeconfig", c.path("kubeconfig"))
	return c, nodes
}

// statusSays waits until leasehold status prints all these texts, and returns its output.
func statusSays(t *testing.T, says []string, args ...string) string {
	t.Helper()
	var out []byte
	said := assert.Eventually(t, func() bool {
		out, _ = exec.Command(leasehold, append([]string{"status"}, args...)...).CombinedOutput() // fails while the cluster does not serve
		for _, text := range says {
			if !strings.Contains(string(out), text) {
				return false
			}
		}
		return true
	}, patience, 200*time.Millisecond)
	require.True(t, said, "%q in:\n%s", says, out)
	return string(out)
}

func TestANodesOwnMachineTellsTheStatusOfAll(t *testing.T) {
	t.Parallel()
	c, nodes := serveThree(t)
	data := c.path("n1", "data")
	out := statusSays(t, []string{"healthy: all 3 nodes are ready", "n1 ", "n2 ", "n3 ", "cluster ID: ", "stored: "}, "--data-dir", data)
	assert.Equal(t, 10, strings.Count(out, "\n"), out)

	// Both ways of asking report files that differ or cannot be used.
	require.NoError(t, os.WriteFile(c.path("n3", "tokens.csv"), []byte("another,somebody,1\n"), 0o600))
	require.NoError(t, os.WriteFile(c.path("n2", "ca.crt"), []byte("half"), 0o600))
	config := c.path("serve.yaml")
	require.NoError(t, os.WriteFile(config, []byte("data-dir: "+data+"\n"), 0o600))
	for _, way := range [][]string{{"--kubeconfig", c.path("kubeconfig")}, {"--config", config}} {
		out := statusSays(t, []string{"SERVING: all 3 nodes are ready", "a restart of n2 would fail because a file in --client-ca-file is invalid", "n3 has different files for --token-auth-file than n1, n2"}, way...)
		assert.NotContains(t, out, "another,")
	}

	require.NoError(t, nodes[1].Process.Kill())
	require.NoError(t, nodes[2].Process.Kill())
	statusSays(t, []string{"NOT SERVING", "n2", "n3", "recover from n1"}, "--data-dir", data)
	require.NoError(t, nodes[0].Process.Kill())
	_ = nodes[0].Wait()
	statusSays(t, []string{"no node is running with " + data}, "--data-dir", data)
}

func TestOthersOnTheMachineMayNotAskANode(t *testing.T) {
	t.Parallel()
	node := serveAlone(t, "umask 0; ")
	data := node.path("n1", "data")
	info, err := os.Stat(filepath.Join(data, "status.sock"))
	require.NoError(t, err)
	assert.Equal(t, os.ModeSocket|0o600, info.Mode())
	statusSays(t, []string{"a single voter cannot tolerate a failure"}, "--data-dir", data)
	if os.Getuid() != 0 {
		t.Skip("only root can run a process as another user")
	}
	// This holds even for a user who may enter the directory, as on a volume that belongs to a group.
	binary := node.path("leasehold")
	require.NoError(t, os.Link(leasehold, binary))
	for _, dir := range []string{filepath.Dir(node.dir), node.dir, node.path("n1"), data} {
		require.NoError(t, os.Chmod(dir, 0o755))
	}
	stranger := exec.Command(binary, "status", "--data-dir", data)
	stranger.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
	stranger.Dir = "/"
	out, err := stranger.CombinedOutput()
	require.Error(t, err)
	assert.Contains(t, string(out), "only root and the user that runs the server may query")
	assert.Contains(t, string(out), "Run this as root")
}
