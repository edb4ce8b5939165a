package testbed

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

// process is a program that the testbed runs: a node, or strace.
type process struct {
	cmd   *exec.Cmd
	asked atomic.Bool   // the harness ended it, so that its end is not reported
	ended chan struct{} // closed after err is set
	err   error
}

// startProcess runs argv in its own process group, so that an interrupt from the terminal reaches only the harness. The process dies with
// the harness, however that ends. Its output is appended to log. ended is called once, when the process has ended, before anything that
// waits for the end continues.
func startProcess(by *nodeThread, argv, env []string, log string, ended func(*process)) (*process, error) {
	return startConnected(by, argv, env, log, nil, ended)
}

// startConnected is startProcess with conn, unless that is nil, as the standard input and output.
func startConnected(by *nodeThread, argv, env []string, log string, conn *os.File, ended func(*process)) (*process, error) {
	out, err := os.OpenFile(log, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	defer out.Close()
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Env, cmd.Stdout, cmd.Stderr = env, out, out
	if conn != nil {
		cmd.Stdin, cmd.Stdout = conn, conn
	}
	cmd.SysProcAttr = childAttributes()
	if err := by.do(cmd.Start); err != nil {
		return nil, err
	}
	p := &process{cmd: cmd, ended: make(chan struct{})}
	go func() { // ends with the process, which the testbed waits for
		p.err = cmd.Wait()
		ended(p)
		close(p.ended)
	}()
	return p, nil
}

func (p *process) pid() int { return p.cmd.Process.Pid }

// running reports whether there is a process that has not ended yet.
func (p *process) running() bool {
	if p == nil {
		return false
	}
	select {
	case <-p.ended:
		return false
	default:
		return true
	}
}

// signal sends a signal. If the process has ended, it does nothing, and never signals another process with the same number.
func (p *process) signal(s syscall.Signal) error {
	if err := p.cmd.Process.Signal(s); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("failed to send signal %s to process %d: %w", s, p.pid(), err)
	}
	return nil
}

// await waits for the end of the process, but not longer than atMost, and returns whether it ended.
func (p *process) await(atMost time.Duration) bool {
	select {
	case <-p.ended:
		return true
	case <-time.After(atMost):
		return false
	}
}

// tailBytes is how much of the end of a log logTail reads.
const tailBytes = 64 << 10

// logTail returns the last lines of a log, or the error that reading it gave.
func logTail(path string, lines int) []string {
	file, err := os.Open(path)
	if err != nil {
		return []string{err.Error()}
	}
	defer file.Close()
	_, _ = file.Seek(-tailBytes, io.SeekEnd) // fails for a shorter log, which is read from its start
	data, err := io.ReadAll(io.LimitReader(file, tailBytes))
	if err != nil {
		return []string{err.Error()}
	}
	all := strings.Split(string(bytes.TrimSpace(data)), "\n")
	return all[max(0, len(all)-lines):]
}
