package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

// joinNode starts node k beside those of dev, with the cluster's authorities, and makes it join through node by. It runs until the end of
// the test.
func (c *cluster) joinNode(k, by int, flags ...string) {
	c.t.Helper()
	id := nodeName(k)
	c.ours("pki", "node", "--dir", c.dir, "--id", id, "--name", "127.0.0.1")
	local := func(offset int) string { return devtest.Loopback(c.port + offset) }
	command := exec.Command(leasehold, append([]string{"serve", "--id", id, "--identity", id, "--data-dir", c.path(id, "data"),
		"--listen", local(k - 1), "--tls-cert-file", c.path(id, "server.crt"), "--tls-private-key-file", c.path(id, "server.key"),
		"--client-ca-file", c.path("ca.crt"), "--token-auth-file", c.path("tokens.csv"),
		"--peer-listen", local(100 + k - 1), "--peer-cert-file", c.path(id, "peer.crt"), "--peer-key-file", c.path(id, "peer.key"),
		"--peer-ca-file", c.path("peer-ca.crt"), "--join", local(100 + by - 1)}, flags...)...)
	log, err := os.Create(c.path(id, "log"))
	require.NoError(c.t, err)
	defer log.Close()
	command.Stderr = log
	devtest.Start(c.t, command)
}

// awaitReady waits until node k serves.
func (c *cluster) awaitReady(k int) {
	c.t.Helper()
	require.Eventually(c.t, func() bool {
		response, err := c.client().Get(c.url(k) + "/readyz")
		if err != nil {
			return false
		}
		response.Body.Close()
		return response.StatusCode == http.StatusOK
	}, patience, 50*time.Millisecond)
}

// ours runs the binary under test and returns what it printed; it must succeed.
func (c *cluster) ours(args ...string) string {
	c.t.Helper()
	out, err := exec.Command(leasehold, args...).CombinedOutput()
	require.NoError(c.t, err, "%s: %s", strings.Join(args, " "), out)
	return string(out)
}

// members returns the roles of all members, "leader" as "voter".
func (c *cluster) members() map[string]string {
	c.t.Helper()
	var list struct {
		Members []struct{ ID, Role string }
	}
	out := c.ours("cluster", "members", "--kubeconfig", c.path("kubeconfig"), "-o", "json")
	require.NoError(c.t, json.Unmarshal([]byte(out), &list), out)
	roles := map[string]string{}
	for _, m := range list.Members {
		roles[m.ID] = strings.Replace(m.Role, "leader", "voter", 1)
	}
	return roles
}

func voters(numbers ...int) map[string]string {
	all := map[string]string{}
	for _, k := range numbers {
		all[nodeName(k)] = "voter"
	}
	return all
}

// gone are the words in a client's errors that mean that its node is ending: it answers 503, closes the connection, or does not listen
// any more.
var gone = []string{": 503 ", "connection", "broken pipe", "EOF", "refused"}

// Two nodes join and two others are removed, the leader among them, by commands and under load. Only clients of the removed nodes may get
// errors, and only those that tell them to use another node.
func TestThreeNodesBecomeFiveBecomeThree(t *testing.T) {
	const rate = 100
	c := startCluster(t)
	leader, stays := c.leader()
	goes := 6 - leader - stays
	staying := c.renewNamed("staying", []int{stays}, 10, rate)
	going := c.renewNamed("going", []int{leader, goes}, 10, rate)

	c.joinNode(4, stays)
	c.joinNode(5, leader)
	require.Eventually(t, func() bool {
		return len(c.members()) == 5 && assert.ObjectsAreEqual(voters(1, 2, 3, 4, 5), c.members())
	},
		patience, 100*time.Millisecond)
	c.awaitReady(4)
	c.awaitReady(5)
	added := c.renewNamed("added", []int{4, 5}, 10, rate)
	staying.more(t, rate)

	for _, k := range []int{goes, leader} {
		ended := c.nextEnd(k)
		c.ours("cluster", "remove", nodeName(k), "--kubeconfig", c.path("kubeconfig"))
		require.Eventually(t, ended, patience, 10*time.Millisecond)
		assert.Contains(t, c.said(), fmt.Sprintf("%s: exited (exit status 0)", nodeName(k)))
		assert.Contains(t, c.file(nodeName(k), "log"), "this node was removed from the cluster and is exiting")
		staying.more(t, rate)
		added.more(t, rate)
	}
	assert.Equal(t, voters(stays, 4, 5), c.members())
	for _, load := range []*renewals{staying, added, going} {
		load.stop()
	}

	assert.Empty(t, staying.failures(), "clients of the node that stays had errors")
	assert.Empty(t, added.failures(), "clients of the nodes that came had errors")
	for _, f := range going.failures() {
		assert.True(t, slices.ContainsFunc(gone, func(words string) bool { return strings.Contains(f.what, words) }),
			"a client of a node that was removed was told: %s", f.what)
	}
	t.Logf("%d acknowledged at the node that stays, %d at those that came, longest gap there %s",
		staying.acknowledged(), added.acknowledged(), max(staying.longestGap(), added.longestGap()).Round(time.Millisecond))
}
