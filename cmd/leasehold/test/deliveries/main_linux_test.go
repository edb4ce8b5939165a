package deliveries

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

var (
	firstSeed = flag.Uint64("seed", 3, "seed of the first sequence")
	seedCount = flag.Uint64("seeds", 2, "number of sequences")
	stepCount = flag.Int("steps", 20, "number of random steps in a sequence")
)

// rootVariable names the directory of a sequence. It is set only inside that sequence's namespaces.
const rootVariable = "LEASEHOLD_DELIVERIES_ROOT"

func TestMain(m *testing.M) {
	switch {
	case filepath.Base(os.Args[0]) == "ssh":
		os.Exit(sshMain(os.Args[1:]))
	case filepath.Base(os.Args[0]) == "scp":
		os.Exit(scpMain(os.Args[1:]))
	case os.Getenv(rootVariable) != "":
		os.Exit(m.Run())
	}
	devtest.Main(m)
}

func TestClustersMatchTheModel(t *testing.T) {
	skip.Slow(t)
	if root := os.Getenv(rootVariable); root != "" {
		runSequence(t, root, *firstSeed, *stepCount)
		return
	}
	for _, program := range []string{"unshare", "ip", "pkill"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("needs %s", program)
		}
	}
	if out, err := isolated("true").CombinedOutput(); err != nil {
		t.Skipf("needs root or user namespaces: %v: %s", err, out)
	}
	server, err := devtest.Server()
	require.NoError(t, err)
	for seed := *firstSeed; seed < *firstSeed+*seedCount; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			runIsolated(t, server, seed)
		})
	}
}

// runIsolated runs the test again in new namespaces, for one seed.
func runIsolated(t *testing.T, server string, seed uint64) {
	self, err := os.Executable()
	require.NoError(t, err)
	root := t.TempDir()
	bin := filepath.Join(root, "bin")
	require.NoError(t, os.Mkdir(bin, 0o755))
	for name, target := range map[string]string{"leasehold": server, "ssh": self, "scp": self} {
		require.NoError(t, os.Symlink(target, filepath.Join(bin, name)))
	}
	command := isolated(self, "-test.run=^TestClustersMatchTheModel$", fmt.Sprint("-test.v=", testing.Verbose()),
		fmt.Sprint("-seed=", seed), fmt.Sprint("-steps=", *stepCount))
	command.Dir = root
	path := bin + ":" + os.Getenv("PATH")
	command.Env = []string{rootVariable + "=" + root, "HOME=" + root, "TMPDIR=" + root, "PATH=" + path}
	command.Env = append(command.Env, "GOGC=400") // most processes then exit before their first collection

	runtime.LockOSThread() // Pdeathsig follows the thread
	defer runtime.UnlockOSThread()
	out, err := command.CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		t.Fatalf("%v; to repeat it, run: make deliveries SEED=%d SEEDS=1 STEPS=%d", err, seed, *stepCount)
	}
}

// isolated returns a command with its own network, in which all of 192.0.2.0/24 is local. Its process namespace ends
// the nodes with it. The shell stays, to reap them.
func isolated(words ...string) *exec.Cmd {
	const script = `ip link set lo up && ip address add 192.0.2.1/24 dev lo && "$@"; exit $?`
	args := []string{"--net", "--pid", "--mount-proc", "--kill-child"}
	if os.Geteuid() != 0 {
		args = append(args, "--map-root-user")
	}
	args = append(args, "sh", "-c", script, "sh")
	command := exec.Command("unshare", append(args, words...)...)
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return command
}
