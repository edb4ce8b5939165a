package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
	"github.com/leasehold/leasehold/cmd/internal/testkit/manual"
)

// TestFirstHour runs the commands of docs/operations/install.md that need no package. Package release runs the others.
func TestFirstHour(t *testing.T) {
	t.Parallel()
	r := follow(t)
	r.run("leasehold pki revoke --user scheduler && rm scheduler.kubeconfig") // the printed steps have made it
	client := documented(t, "install.md", "Create a client")
	for _, command := range client {
		r.run(command)
	}
	lock := client[len(client)-1]
	assert.Contains(t, r.run(lock), "holding the lock")
	assert.Contains(t, r.run("! "+strings.Replace(lock, "lock scheduler", "lock other", 1)), "forbidden")
	assert.Contains(t, r.run("leasehold leases scheduler --kubeconfig scheduler.kubeconfig"), "succeeded")
	assert.Contains(t, r.run("! leasehold leases -n default --kubeconfig scheduler.kubeconfig"), "forbidden")

	r.elect()

	r.stops[0]()
	assert.Contains(t, r.run(lock), "holding the lock", "without the first node")

	role := section(t, "access.md", "Grant access to one lock").Code("yaml", "")
	for _, node := range []string{"leasehold-n2", "leasehold-n3"} {
		require.NoError(t, os.WriteFile(filepath.Join(r.dir, node, "rights", "ended.yaml"), []byte(strings.Replace(role, "prod", "default", 1)), 0o600))
	}
	r.await("! "+lock, func(out string) bool { return strings.Contains(out, "forbidden") })
}

func TestPrintedStepsReplaceADeadNodeAtItsAddress(t *testing.T) {
	t.Parallel()
	r := follow(t)
	r.stops[0]()
	before := r.run("cat admin.kubeconfig")
	t.Cleanup(func() { r.run("while pkill -L -F leasehold-n4/pid; do sleep 0.1; done") }) // the delivery starts it
	r.runPrinted("leasehold init --join " + devtest.Loopback(7443) + " --replace n1")
	r.await("leasehold cluster members --kubeconfig admin.kubeconfig", func(out string) bool {
		return strings.Contains(out, "\nn4 ") && !strings.Contains(out, "\nn1 ")
	})
	assert.Equal(t, before, r.run("cat admin.kubeconfig"), "no client needs a new file")
}

// elect lets client-go's elector and a manager of controller-runtime lead with no rights but those of a lock.
func (r *reader) elect() {
	r.run("leasehold kubeconfig --user elector --lock one,two -n elections")
	for program, lease := range map[string]string{candidateBinary: "one", managerBinary: "two"} {
		command := exec.Command(program, "--kubeconfig", filepath.Join(r.dir, "elector.kubeconfig"), "--context", "node-2", "--id", lease, "--lease", lease)
		startCandidate(r.t, lease, command).await(r.t, "leading")
	}
}

// reader follows the manual in a directory of its own. It changes only ports.
type reader struct {
	t      *testing.T
	dir    string
	places *strings.Replacer
	stops  []func() // one for each node
}

// follow starts three nodes by the manual's init and the steps that it prints. They run until the end of the test.
func follow(t *testing.T) *reader {
	t.Helper()
	port := devtest.Ports(t)
	address := devtest.Loopback
	r := &reader{t: t, dir: t.TempDir(), places: strings.NewReplacer(address(7443), address(port), address(7444), address(port+1), address(7445), address(port+2))}
	r.runPrinted(documented(t, "../reference/manual-setup.md", "Install without the package")[0])
	require.Len(t, r.stops, 3)
	return r
}

// runPrinted runs a command, and then the steps that it prints.
func (r *reader) runPrinted(command string) {
	r.t.Helper()
	steps, err := r.command(command).Output()
	require.NoError(r.t, err)
	for step := range strings.Lines(string(steps)) {
		if strings.Contains(step, "leasehold serve") {
			r.serve(step)
		} else {
			r.run(step)
		}
	}
}

func (r *reader) command(text string) *exec.Cmd {
	cmd := exec.Command("sh", "-c", r.places.Replace(text))
	cmd.Dir, cmd.Env = r.dir, append(os.Environ(), "PATH="+filepath.Dir(leasehold)+":"+os.Getenv("PATH"))
	return cmd
}

// run runs a command that succeeds, and returns what it prints.
func (r *reader) run(text string) string {
	r.t.Helper()
	out, err := r.command(text).CombinedOutput()
	require.NoError(r.t, err, "%s\n%s", text, out)
	return string(out)
}

// await repeats a command until it succeeds and prints what is wanted: nodes need a moment for changes.
func (r *reader) await(text string, wanted func(out string) bool) {
	r.t.Helper()
	var out []byte
	var err error
	done := assert.Eventually(r.t, func() bool {
		out, err = r.command(text).CombinedOutput()
		return err == nil && wanted(string(out))
	}, patience, 200*time.Millisecond)
	require.True(r.t, done, "%s: %v\n%s", text, err, out)
}

// serve runs a step that starts a node in the background. Its shell stays, to pass SIGTERM on and return the node's status.
func (r *reader) serve(step string) {
	node := r.command(step + "trap 'kill $!' TERM; wait $! || wait $!")
	node.Stderr, node.SysProcAttr = r.t.Output(), &syscall.SysProcAttr{Setpgid: true}
	require.NoError(r.t, node.Start())
	home := fmt.Sprint("leasehold-n", len(r.stops)+1)
	stop := sync.OnceFunc(func() {
		_ = node.Process.Signal(syscall.SIGTERM) // fails when it has ended
		killer := time.AfterFunc(patience, func() { _ = r.command("kill -9 $(cat " + home + "/pid)").Run() })
		defer killer.Stop()
		assert.NoError(r.t, node.Wait())
		text, _ := os.ReadFile(filepath.Join(r.dir, home, "log")) // there is none if the step failed
		r.t.Logf("%s", text)
	})
	r.stops = append(r.stops, stop)
	r.t.Cleanup(stop)
}

// documented returns the shell commands of a section. A command that continues on further lines becomes one line.
func documented(t *testing.T, page, heading string) (commands []string) {
	t.Helper()
	for _, block := range section(t, page, heading).Blocks("sh") {
		for line := range strings.Lines(strings.ReplaceAll(block.Text, "\\\n", "")) {
			commands = append(commands, strings.TrimSpace(line))
		}
	}
	return commands
}

// section returns a section of a page in docs/operations, with its subsections.
func section(t *testing.T, page, heading string) manual.Section {
	t.Helper()
	return manual.Read(t, "../../../../docs/operations", page).Section(heading)
}
