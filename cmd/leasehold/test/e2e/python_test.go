package e2e

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
	"github.com/leasehold/leasehold/cmd/internal/testkit/manual"
)

func TestPythonClient(t *testing.T) {
	t.Parallel()
	s := pythonScript(t, "main.py")
	c := startCluster(t, "--history-bytes", "1048576")
	s.check(t, c, 66, "verbs", "patches", "pages", "times", "drops", "locks", "watches")
}

// TestDocumentedPythonElectorReleasesItsLease runs the program and the command of docs/develop/clients.md. The Lease passes from one replica
// to another, then to leasehold lock, and then to a third replica.
func TestDocumentedPythonElectorReleasesItsLease(t *testing.T) {
	t.Parallel()
	s := pythonScript(t, "main.py")
	page := manual.Read(t, repository(t), "docs", "develop", "clients.md")
	program := page.Section("Leader election in Python").Code("python", "")
	lockArguments := strings.Fields(page.Code("sh", "leasehold lock "))[1:]

	c, dir := startCluster(t), t.TempDir()
	out, err := exec.Command(leasehold, "kubeconfig", "--user", "my-controller", "--lock", "my-controller", "-n", "kube-system",
		"--dir", c.dir, "--server", c.url(1),
		"--out", filepath.Join(dir, "my-controller.kubeconfig")).CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "controller.py"), []byte(lockedProgram), 0o644))
	journal, err := os.Create(filepath.Join(dir, "journal")) // the standard output of all replicas, in order
	require.NoError(t, err)
	defer journal.Close()
	lines := func() []string {
		text, err := os.ReadFile(journal.Name())
		require.NoError(t, err)
		return slices.Compact(slices.Collect(strings.Lines(string(text))))
	}
	start := func(name string, arguments ...string) *devtest.Process {
		command := exec.Command(name, arguments...)
		command.Dir, command.Env, command.Stdout = dir, append(os.Environ(), s.env...), journal
		return devtest.Start(t, command)
	}
	standby := func() *devtest.Process {
		p := start(s.command[0], "-c", program)
		awaitSubmatch(t, p, "(waiting), the holder is")
		return p
	}
	awaitTerm := func(p *devtest.Process, term int) {
		p.Await(t, func() error {
			if len(lines()) < 2*term-1 {
				return errors.New("the work has not started")
			}
			return nil
		})
	}
	holder := func() string {
		lease, err := c.leases(t, 1, "kube-system").Get(t.Context(), "my-controller", metav1.GetOptions{})
		require.NoError(t, err)
		return ptr.Deref(lease.Spec.HolderIdentity, "")
	}
	stopLeader := func(p *devtest.Process, signal syscall.Signal) {
		leader := holder()
		require.NoError(t, p.Command.Process.Signal(signal))
		require.NoError(t, p.Wait(t))
		require.NotEqual(t, leader, holder(), "the Lease was not released")
	}

	first := start(s.command[0], "-c", program)
	awaitTerm(first, 1)
	second := standby()
	stopLeader(first, syscall.SIGTERM)
	awaitTerm(second, 2)

	locked := start(leasehold, lockArguments...)
	awaitSubmatch(t, locked, "(waiting), the holder is")
	stopLeader(second, syscall.SIGINT)
	awaitTerm(locked, 3)

	third := standby()
	stopLeader(locked, syscall.SIGTERM)
	awaitTerm(third, 4)
	stopLeader(third, syscall.SIGTERM)

	require.Len(t, lines(), 8)
	var previous uint64
	for term := range slices.Chunk(lines(), 2) {
		token, err := strconv.ParseUint(submatch(t, term[0], `^working with fencing token (\d+)\n`), 10, 64)
		require.NoError(t, err)
		assert.Greater(t, token, previous)
		assert.Equal(t, "stopped\n", term[1], "two replicas worked at once")
		previous = token
	}

	s.check(t, c, 24, "leads")
}

// lockedProgram prints what the documented program prints, but leaves the election to leasehold lock.
const lockedProgram = `
import os, signal
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
print("working with fencing token " + os.environ["LEASE_TOKEN"], flush=True)
signal.sigwait([signal.SIGTERM])
print("stopped", flush=True)
`

// TestPythonLockOfAKilledHolderGoesToTheOther kills the holder of a lock. Two candidates compete for it, each at another node.
func TestPythonLockOfAKilledHolderGoesToTheOther(t *testing.T) {
	t.Parallel()
	s := pythonScript(t, "candidate.py")
	c := startCluster(t)
	lock, first, second := s.elect(t, c)
	require.NoError(t, first.cmd.Process.Kill())
	second.await(t, "leading")
	lock.awaitRenewals(2)
	lock.assertOneHolderAtATime()
	assert.Equal(t, []string{"first", "second"}, lock.holders())
}

// TestPythonLockOfAHolderWhoseNodeDiesGoesToTheOther kills the node that the holder is connected to.
func TestPythonLockOfAHolderWhoseNodeDiesGoesToTheOther(t *testing.T) {
	t.Parallel()
	s := pythonScript(t, "candidate.py")
	c := startCluster(t)
	lock, first, second := s.elect(t, c)
	c.kill(1)
	second.await(t, "leading")
	assert.True(t, first.hasSaid("lost"), "two lead")
	lock.awaitRenewals(2)
	lock.assertOneHolderAtATime()
	assert.Equal(t, []string{"first", "second"}, lock.holders())
}

// elect starts two candidates, the first at node 1 and the second at node 2, and returns once the first leads and the second waits.
func (s script) elect(t *testing.T, c *cluster) (lock *lock, first, second *candidate) {
	t.Helper()
	lock = c.watchLock(t, 3, "python")
	first = startCandidate(t, "first", s.start(t, c, nodeName(1), "first", "python"))
	first.await(t, "leading")
	second = startCandidate(t, "second", s.start(t, c, nodeName(2), "second", "python"))
	second.await(t, "sees first")
	lock.awaitRenewals(2)
	assert.False(t, second.hasSaid("leading"))
	return lock, first, second
}

// pythonScript returns a script of checks for the Python client. Its time zone is far from UTC and not by whole hours, because this client
// converts every time that it reads to the local zone.
func pythonScript(t *testing.T, file string) script {
	t.Helper()
	return script{
		command: []string{python(t), filepath.Join("python", file)},
		env:     []string{"TZ=AAA-5:45", "PYTHONDONTWRITEBYTECODE=1", "PYTHONPATH=" + filepath.Join(repository(t), "docs", "examples")},
	}
}

// pythonClient is the version of the package kubernetes whose behaviour the scripts assert. Debian 12 has it.
const pythonClient = "22.6.0"

// python returns an interpreter that has this version: the system's own, or the one on the PATH.
func python(t *testing.T) string {
	t.Helper()
	for _, interpreter := range []string{"/usr/bin/python3", "python3"} {
		version, err := exec.Command(interpreter, "-c", "import kubernetes; print(kubernetes.__version__)").Output()
		if err == nil && string(bytes.TrimSpace(version)) == pythonClient {
			t.Logf("kubernetes %s in %s", pythonClient, interpreter)
			return interpreter
		}
	}
	lackClient(t, "no python3 has the package kubernetes "+pythonClient)
	return ""
}
