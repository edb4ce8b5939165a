package kubernetes

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

const (
	// patience bounds every wait. An informer alone may back off for a minute.
	patience = 3 * time.Minute
	poll     = 100 * time.Millisecond
)

// process is a running program whose output goes to a file.
type process struct {
	running *devtest.Process
	cmd     *exec.Cmd
	logFile string
	ended   <-chan struct{}
}

// start runs a program until the test ends. If the test has failed, it shows the end of the output.
func start(t *testing.T, program string, args ...string) *process {
	t.Helper()
	return newProcess(t, devtest.Start(t, programCommand(program, args...)))
}

func programCommand(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(programs[program], args...)
	// With this variable, kube-apiserver panics if its cache differs from the store.
	cmd.Env = []string{"KUBE_WATCHCACHE_CONSISTENCY_CHECKER=true"}
	return cmd
}

func newProcess(t *testing.T, running *devtest.Process) *process {
	p := &process{running: running, cmd: running.Command, logFile: running.Log, ended: running.Ended}
	t.Cleanup(func() {
		if !t.Failed() { // otherwise devtest shows the log first
			p.stop()
		}
	})
	return p
}

// await returns once check succeeds. It fails the test if the process ends first.
func (p *process) await(t *testing.T, check func() error) {
	t.Helper()
	p.running.Await(t, check)
}

func (p *process) awaitOutput(t *testing.T, text string) {
	t.Helper()
	p.await(t, func() error {
		if !strings.Contains(readFile(t, p.logFile), text) {
			return fmt.Errorf("it has not printed %q", text)
		}
		return nil
	})
}

// stop asks the process to end, and kills it after 30 s.
func (p *process) stop() { _ = p.running.Stop(30 * time.Second) }

// run requires a program to succeed, and returns its output.
func run(t *testing.T, program string, args ...string) string {
	t.Helper()
	out, err := try(t, program, args...)
	require.NoError(t, err, "%s %s\n%s", program, args, out)
	return out
}

func try(t *testing.T, program string, args ...string) (output string, err error) {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, programs[program], args...)
	cmd.Env = []string{} // the user's variables may name a real cluster
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func readFile(t *testing.T, file string) string {
	t.Helper()
	data, err := os.ReadFile(file)
	require.NoError(t, err)
	return strings.TrimSpace(string(data))
}

func loopback(port int) string { return devtest.Loopback(port) }
