package kubetest

import (
	"context"
	"fmt"
	"net"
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
	// patience bounds every wait. An informer alone may back off for a minute.
	patience = 3 * time.Minute
	poll     = 100 * time.Millisecond
)

// process is a running program whose output goes to a file.
type process struct {
	cmd     *exec.Cmd
	logFile string
	ended   chan struct{}
}

// start runs a program until the test ends. If the test has failed, it shows the end of the output.
func start(t *testing.T, program string, args ...string) *process {
	t.Helper()
	log, err := os.Create(filepath.Join(t.TempDir(), program+".log"))
	require.NoError(t, err)
	defer log.Close()
	cmd := exec.Command(programs[program], args...)
	cmd.Stdout, cmd.Stderr = log, log
	// With this variable, kube-apiserver panics if its cache differs from the store.
	cmd.Env = []string{"KUBE_WATCHCACHE_CONSISTENCY_CHECKER=true"}
	return launch(t, cmd, log.Name())
}

func launch(t *testing.T, cmd *exec.Cmd, logFile string) *process {
	t.Helper()
	p := &process{cmd: cmd, logFile: logFile, ended: make(chan struct{})}
	require.NoError(t, p.cmd.Start())
	go func() {
		defer close(p.ended)
		_ = p.cmd.Wait()
	}()
	t.Cleanup(func() {
		if t.Failed() {
			logTail(t, p.logFile)
		}
		p.stop()
	})
	return p
}

// await returns once check succeeds. It fails the test if the process ends first.
func (p *process) await(t *testing.T, check func() error) {
	t.Helper()
	deadline := time.After(patience)
	for err := check(); err != nil; err = check() {
		select {
		case <-p.ended:
			t.Fatalf("%s has ended (%s): %v", p.cmd.Path, p.cmd.ProcessState, err)
		case <-deadline:
			t.Fatalf("waited in vain for %s: %v", p.cmd.Path, err)
		case <-time.After(poll):
		}
	}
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
func (p *process) stop() {
	_ = p.cmd.Process.Signal(syscall.SIGTERM)
	defer time.AfterFunc(30*time.Second, func() { _ = p.cmd.Process.Kill() }).Stop()
	<-p.ended
}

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

func logTail(t *testing.T, file string) {
	data, _ := os.ReadFile(file)
	lines := strings.Split(string(data), "\n")
	t.Logf("%s ends with:\n%s", file, strings.Join(lines[max(0, len(lines)-25):], "\n"))
}

// freePorts returns a base port from which the offsets are free. A listener on the last port of the block keeps other
// tests out of it. The blocks lie below the ports of outgoing connections, which could take one while its server restarts.
func freePorts(t *testing.T, offsets ...int) int {
	const first, end, block = 10500, 19500, 250
	for base := first; base < end; base += block {
		claim, err := net.Listen("tcp", loopback(base+block-1))
		if err != nil {
			continue
		}
		t.Cleanup(func() { claim.Close() })
		if !slices.ContainsFunc(offsets, func(offset int) bool { return isTaken(base + offset) }) {
			return base
		}
	}
	t.Fatal("no free ports")
	return 0
}

func isTaken(port int) bool {
	listener, err := net.Listen("tcp", loopback(port))
	if err == nil {
		listener.Close()
	}
	return err != nil
}

func loopback(port int) string { return "127.0.0.1:" + strconv.Itoa(port) }
