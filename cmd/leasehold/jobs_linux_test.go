package main

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/dev"
)

// These tests run each job once, for make test. internal/lock, cluster and test/e2e have the faults and the unusual cases.

func TestLockRunsOneCommandAtATimeWithRisingTokens(t *testing.T) {
	t.Parallel()
	c := &devRun{t: t, layout: dev.Layout{Dir: t.TempDir(), BasePort: devtest.Ports(t), Nodes: 1}}
	c.start()
	lock := func(script string) *exec.Cmd {
		command := leaseholdProcess("lock", "job", "--kubeconfig", c.layout.Path("kubeconfig"), "--", "sh", "-ec", "mkdir inside; echo token $LEASE_TOKEN; "+script)
		command.Dir = c.layout.Dir
		return command
	}
	tokenOf := func(p *devtest.Process) (token uint64) {
		_, err := fmt.Sscanf(p.AwaitLine(t, "token "), "token %d", &token)
		require.NoError(t, err)
		return token
	}

	first := devtest.Start(t, lock("until [ -e finish ]; do sleep 0.05; done; rmdir inside; exit 7"))
	earlier := tokenOf(first)
	second := devtest.Start(t, lock("true"))
	second.AwaitLine(t, "leasehold: lease default/job: waiting")
	require.NoError(t, os.WriteFile(c.layout.Path("finish"), nil, 0o600))

	assert.EqualError(t, first.Wait(t), "exit status 7")
	assert.Greater(t, tokenOf(second), earlier)
	assert.NoError(t, second.Wait(t), second.Output())
}

func TestStatusFailsAsSoonAsTheQuorumIsLost(t *testing.T) {
	t.Parallel()
	c := &devRun{t: t, layout: dev.Layout{Dir: t.TempDir(), BasePort: devtest.Ports(t), Nodes: 3}}
	c.start()
	for _, id := range []string{"node-1", "node-2"} {
		text, err := os.ReadFile(c.layout.Path(id, "pid"))
		require.NoError(t, err)
		pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
		require.NoError(t, err)
		require.NoError(t, syscall.Kill(pid, syscall.SIGKILL))
	}
	out, err := leaseholdProcess("status", "--kubeconfig", c.layout.Path("kubeconfig")).Output()
	assert.EqualError(t, err, "exit status 1")
	assert.Regexp(t, "^NOT SERVING", string(out))
}

func TestAFailedDevShowsOnlyTheErrorsOfThatStart(t *testing.T) {
	t.Parallel()
	dir, port := t.TempDir(), strconv.Itoa(devtest.Ports(t))
	for _, typo := range []string{"--first-typo", "--second-typo"} {
		out, err := leaseholdProcess("dev", "--dir", dir, "--base-port", port, "--nodes", "1", "--", typo).CombinedOutput()
		require.Error(t, err)
		assert.Equal(t, []string{typo}, regexp.MustCompile(`--\w+-typo`).FindAllString(string(out), -1), string(out))
	}
}

func TestOneSurvivorKeepsAllWritesAndABackupThoseBeforeIt(t *testing.T) {
	t.Parallel()
	c := &devRun{t: t, layout: dev.Layout{Dir: t.TempDir(), BasePort: devtest.Ports(t), Nodes: 3}}
	backup := filepath.Join(t.TempDir(), "backup")
	codes := func() []int {
		const leases = "/apis/coordination.k8s.io/v1/namespaces/new/leases/"
		return []int{c.get(1, leases+"early", 1).Code, c.get(1, leases+"late", 1).Code}
	}
	c.start()
	c.create("early")
	c.run("snapshot", "save", backup, "--kubeconfig", c.layout.Path("kubeconfig"))
	revision := c.create("late")
	require.Equal(t, []int{http.StatusOK, http.StatusOK}, codes())
	c.stop()

	survivor := c.layout.Path("node-1", "data")
	c.layout.Dir, c.layout.Nodes = t.TempDir(), 1
	data, alone := c.layout.Path("node-1", "data"), []string{"--id", "node-1", "--initial-cluster", "node-1=" + c.layout.Peer(1)}
	c.run(append([]string{"recover", "--from", survivor, "--to", data, "--the-others-are-lost"}, alone...)...)
	c.start()
	assert.Equal(t, []int{http.StatusOK, http.StatusOK}, codes())
	recovered := c.create("recovered")
	assert.Greater(t, recovered, revision)
	c.stop()

	require.NoError(t, os.RemoveAll(data))
	c.run(append([]string{"snapshot", "restore", backup, "--data-dir", data}, alone...)...)
	c.start()
	assert.Equal(t, []int{http.StatusOK, http.StatusNotFound}, codes())
	assert.Greater(t, c.create("restored"), recovered)
}
