package testbed

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/leasehold/leasehold/jepsen/nemesis"
)

// The system calls with which the server syncs, and those with which it needs space for the log's files.
const (
	syncCalls  = "fsync,fdatasync"
	spaceCalls = "pwrite64,ftruncate,fallocate"
)

// detachWithin is longer than strace needs to detach from a process.
const detachWithin = 3 * time.Second

// supportsTracing returns an error with the reason if strace cannot change the system calls of a process here.
func supportsTracing() error {
	if _, err := exec.LookPath("strace"); err != nil {
		return fmt.Errorf("injecting disk latency or errors requires strace, which is not installed: %w", nemesis.ErrUnsupported)
	}
	scope, err := os.ReadFile("/proc/sys/kernel/yama/ptrace_scope")
	if err != nil {
		return nil // a kernel without this restriction
	}
	level, err := strconv.Atoi(strings.TrimSpace(string(scope)))
	if err != nil || level > 2 || level > 0 && os.Geteuid() != 0 {
		return fmt.Errorf("injecting disk latency or errors requires strace, but strace is not permitted to attach to processes (ptrace_scope is %s): %w",
			strings.TrimSpace(string(scope)), nemesis.ErrUnsupported)
	}
	return nil
}

// straceArgs returns the arguments with which strace simulates a disk.
func straceArgs(d nemesis.Disk) []string {
	traced, inject := []string{}, []string{}
	if d.SyncDelay > 0 || d.SyncError {
		how := syncCalls
		if d.SyncDelay > 0 {
			how += ":delay_enter=" + strconv.FormatInt(d.SyncDelay.Microseconds(), 10)
		}
		if d.SyncError {
			how += ":error=EIO"
		}
		traced, inject = append(traced, syncCalls), append(inject, "-e", "inject="+how)
	}
	if d.WriteError {
		traced, inject = append(traced, spaceCalls), append(inject, "-e", "inject="+spaceCalls+":error=ENOSPC")
	}
	return append([]string{"-e", "trace=" + strings.Join(traced, ",")}, inject...)
}

// Disk sets what happens when a node syncs or writes. It stays after a restart. It slows down everything that the node does, because strace
// inspects each system call.
func (t *Testbed) Disk(name string, d nemesis.Disk) error {
	return t.withNode("set the disk faults of", name, func(n *node) error {
		if err := supportsTracing(); err != nil && d != (nemesis.Disk{}) {
			return err
		}
		n.disk = d
		return t.attachTracer(n)
	})
}

// calls is the file in which the last strace of the node lists the calls that it changed.
func (n *node) calls() string { return filepath.Join(n.dir, "strace.calls") }

// Delayed implements nemesis.Witness.
func (t *Testbed) Delayed(name string) int {
	calls, _ := os.ReadFile(t.nodes[name].calls()) // without the file nothing was delayed
	return strings.Count(string(calls), "sync(")
}

// attachTracer makes strace simulate the node's disk for the running process, and ends an earlier strace. The caller holds n.mu.
func (t *Testbed) attachTracer(n *node) error {
	traced := n.process
	if err := n.detachTracer(); err != nil || n.disk == (nemesis.Disk{}) || !traced.running() {
		return err
	}
	argv := append([]string{"strace", "-f", "-qq", "-o", n.calls(), "-p", strconv.Itoa(traced.pid())}, straceArgs(n.disk)...)
	log := filepath.Join(n.dir, "strace.log")
	tracer, err := startProcess(t.net.thread(n.id), argv, os.Environ(), log, func(*process) {})
	if err != nil {
		return err
	}
	n.tracer = tracer
	for range 5000 {
		switch {
		case traced.await(2 * time.Millisecond):
			return nil // the process has ended, so there is nothing to trace
		case !tracer.running():
			return fmt.Errorf("strace exited: %s: %s", tracer.cmd.ProcessState.String(), strings.Join(logTail(log, 3), "; "))
		case allTraced(traced.pid(), tracer.pid()):
			t.watchers.Go(func() { reapTracer(traced, tracer) })
			return nil
		}
	}
	return errors.Join(errors.New("strace failed to attach to the process"), n.detachTracer())
}

// detachTracer detaches strace from the process. The caller holds n.mu.
func (n *node) detachTracer() error {
	tracer := n.tracer
	if tracer == nil {
		return nil
	}
	n.tracer = nil
	if err := tracer.signal(syscall.SIGTERM); err != nil || tracer.await(detachWithin) {
		return err
	}
	// If strace is killed, the kernel detaches it.
	if err := tracer.signal(syscall.SIGKILL); err != nil || tracer.await(killedWithin) {
		return err
	}
	return fmt.Errorf("strace (process %d) did not exit", tracer.pid())
}

// reapTracer kills the tracer of a process that has ended by itself, because strace may hold on to such a process and hide its end. It returns
// when the tracer has ended.
func reapTracer(traced, tracer *process) {
	for !tracer.await(20 * time.Millisecond) {
		if stateOf(traced.pid()) == 'Z' {
			_ = tracer.signal(syscall.SIGKILL) // fails when it has ended
		}
	}
}

// killTracer kills the tracer of a killed process, so that the end of the process is noticed at once.
func (n *node) killTracer(killed *process) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.tracer == nil || n.process != killed {
		return nil
	}
	return n.tracer.signal(syscall.SIGKILL)
}

// allTraced reports whether the tracer is attached to every thread of a process.
func allTraced(pid, tracer int) bool {
	files, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid))
	if err != nil || len(files) == 0 {
		return false
	}
	for _, file := range files {
		status, err := os.ReadFile(file)
		if err != nil {
			continue // that thread has ended
		}
		if !strings.Contains(string(status), fmt.Sprintf("\nTracerPid:\t%d\n", tracer)) {
			return false
		}
	}
	return true
}
