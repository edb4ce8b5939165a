package devtest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	// patience bounds every wait. Machines that run tests are busy.
	patience = 3 * time.Minute
	poll     = 50 * time.Millisecond
)

// Process is a program that a test has started.
type Process struct {
	Command *exec.Cmd
	// Log is the file that gets the standard output and standard error, unless the command has another place for them.
	Log string
	// Ended is closed when the process has ended.
	Ended <-chan struct{}

	err error // of Command.Wait; written before Ended is closed
}

// Start runs a command until the end of the test. If the test has failed, it shows the end of the log.
func Start(t *testing.T, command *exec.Cmd) *Process {
	t.Helper()
	log, err := os.Create(filepath.Join(t.TempDir(), filepath.Base(command.Path)+".log"))
	require.NoError(t, err)
	defer log.Close()
	if command.Stdout == nil {
		command.Stdout = log
	}
	if command.Stderr == nil {
		command.Stderr = log
	}
	require.NoError(t, command.Start())
	ended := make(chan struct{})
	p := &Process{Command: command, Log: log.Name(), Ended: ended}
	go func() {
		defer close(ended)
		p.err = command.Wait()
	}()
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("%.300s\n%s", command, tail(p.Log))
		}
		_ = p.Stop(patience) // a test that cares for the status has asked already
	})
	return p
}

// StartDev adds the arguments of leasehold dev to a command of the server, starts it, and returns once all nodes serve. If the test has
// failed, it shows the end of each node's log.
func StartDev(t *testing.T, server *exec.Cmd, dir string, basePort int, flags ...string) *Process {
	t.Helper()
	server.Args = append(append(server.Args, "dev", "--dir", dir, "--base-port", strconv.Itoa(basePort)), flags...)
	p := Start(t, server)
	t.Cleanup(func() {
		if t.Failed() {
			logs, _ := filepath.Glob(filepath.Join(dir, "node-*", "log"))
			for _, log := range logs {
				t.Log(tail(log))
			}
		}
	})
	p.AwaitLine(t, "ready")
	return p
}

// Output returns what the log holds so far.
func (p *Process) Output() string {
	text, _ := os.ReadFile(p.Log) // it is missing only after the test
	return string(text)
}

// AwaitLine returns the first whole line of the log that starts with prefix, once there is one.
func (p *Process) AwaitLine(t *testing.T, prefix string) (found string) {
	t.Helper()
	p.Await(t, func() error {
		for line := range strings.Lines(p.Output()) {
			if strings.HasPrefix(line, prefix) && strings.HasSuffix(line, "\n") {
				found = strings.TrimSpace(line)
				return nil
			}
		}
		return fmt.Errorf("it has not printed %q", prefix)
	})
	return found
}

// Await returns once check succeeds. It fails the test if the process has ended and check still fails.
func (p *Process) Await(t *testing.T, check func() error) {
	t.Helper()
	deadline := time.After(patience)
	for err := check(); err != nil; err = check() {
		select {
		case <-p.Ended:
			require.NoError(t, check(), "%s has ended (%s)", p.Command.Path, p.Command.ProcessState)
			return
		case <-deadline:
			t.Fatalf("waited in vain for %s: %v", p.Command.Path, err)
		case <-time.After(poll):
		}
	}
}

// Wait waits for the end of the process, and returns an error unless its status is 0.
func (p *Process) Wait(t *testing.T) error {
	t.Helper()
	select {
	case <-p.Ended:
	case <-time.After(patience):
		t.Fatalf("%s does not end", p.Command.Path)
	}
	return p.err
}

// Stop sends SIGTERM, and SIGKILL after grace. It returns an error unless the status is 0, also if the process had ended before.
func (p *Process) Stop(grace time.Duration) error {
	_ = p.Command.Process.Signal(syscall.SIGTERM) // fails if it has ended
	defer time.AfterFunc(grace, func() { _ = p.Command.Process.Kill() }).Stop()
	<-p.Ended
	return p.err
}

// Pause sends SIGSTOP to a process, and returns when all its threads have stopped: on a busy machine some run on after the signal. Only
// Linux shows the threads, so elsewhere it returns at once.
func Pause(t *testing.T, pid int) {
	t.Helper()
	require.NoError(t, syscall.Kill(pid, syscall.SIGSTOP))
	runs := func(thread string) bool {
		stat, err := os.ReadFile(thread)                             // fails if it has ended since
		return err == nil && !strings.Contains(string(stat), ") T ") // the state follows the name in brackets: proc(5)
	}
	require.Eventually(t, func() bool {
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid)) // the pattern is well-formed
		return !slices.ContainsFunc(threads, runs)
	}, patience, time.Millisecond, "process %d does not stop", pid)
}

func tail(file string) string {
	text, _ := os.ReadFile(file) // a node that never started has no log
	lines := strings.Split(string(text), "\n")
	return file + " ends with:\n" + strings.Join(lines[max(0, len(lines)-40):], "\n")
}
