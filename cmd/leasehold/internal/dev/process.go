package dev

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// child is one process of a development cluster. It runs in a process group of its own, so that an interrupt from the
// terminal reaches only the parent, which then stops the children in order. Its standard input is a pipe from the parent, whose
// end stops it if the parent is killed.
type child struct {
	name  string
	cmd   *exec.Cmd
	stdin io.Closer
	ended chan struct{} // closed after err is written
	err   error

	logStart int // the size of the log before this process
}

// startProcess starts this binary again with args. Its output is appended to logFile and its number is in pidFile for
// as long as it runs.
func startProcess(name string, args []string, logFile, pidFile string) (*child, error) {
	binary, err := os.Executable()
	if err != nil {
		return nil, err
	}
	log, err := os.OpenFile(logFile, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	earlier, err := log.Stat()
	if err != nil {
		return nil, err
	}
	cmd := exec.Command(binary, args...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("failed to start %s: %w", name, err)
	}
	p := &child{name: name, cmd: cmd, stdin: stdin, ended: make(chan struct{}), logStart: int(earlier.Size())}
	pidError := os.WriteFile(pidFile, []byte(strconv.Itoa(cmd.Process.Pid)+"\n"), 0o600)
	go func() {
		defer close(p.ended)
		p.err = cmd.Wait()
		os.Remove(pidFile)
	}()
	if pidError != nil {
		p.kill()
		return nil, pidError
	}
	return p, nil
}

func (p *child) pid() int { return p.cmd.Process.Pid }

// running reports whether the process has not ended yet.
func (p *child) running() bool {
	select {
	case <-p.ended:
		return false
	default:
		return true
	}
}

// fate says how an ended process ended.
func (p *child) fate() string {
	if p.err == nil {
		return "exit status 0"
	}
	return p.err.Error()
}

// stop asks the process to end and waits; after grace it is killed.
func (p *child) stop(grace time.Duration) error {
	if !p.running() {
		return nil
	}
	if err := p.cmd.Process.Signal(syscall.SIGTERM); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	timer := time.NewTimer(grace)
	defer timer.Stop()
	select {
	case <-p.ended:
	case <-timer.C:
		p.kill()
		return fmt.Errorf("%s was killed because it did not stop within %s", p.name, grace)
	}
	if p.err != nil {
		return fmt.Errorf("%s exited with an error: %w", p.name, p.err)
	}
	return nil
}

func (p *child) kill() {
	_ = p.cmd.Process.Kill() // fails only when it has ended
	<-p.ended
}

// logTail returns the last lines of a log file from an offset on, for telling why a process ended.
func logTail(file string, from, lines int) string {
	data, err := os.ReadFile(file)
	if err != nil {
		return err.Error()
	}
	all := strings.Split(strings.TrimSpace(string(data[min(from, len(data)):])), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}
