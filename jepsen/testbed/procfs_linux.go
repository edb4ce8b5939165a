package testbed

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/leasehold/leasehold/jepsen/internal/wait"
)

// awaitStopped waits until a process has stopped because of SIGSTOP, or has ended.
func awaitStopped(p *process) error {
	stopped := func() bool {
		state := stateOf(p.pid())
		return state == 'T' || state == 't' || !p.running()
	}
	if !wait.Poll(context.Background(), time.Millisecond, killedWithin, stopped) {
		return fmt.Errorf("process %d did not pause after SIGSTOP", p.pid())
	}
	return nil
}

// stateOf returns the letter for a process's state, or 0 if there is no such process.
func stateOf(pid int) byte {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0
	}
	// pid (name) state ...: the name may hold anything, also parentheses.
	after := stat[bytes.LastIndexByte(stat, ')')+1:]
	if len(after) < 2 {
		return 0
	}
	return after[1]
}

// Waited returns how long the current threads of a node's process have waited for a processor, in all. It returns false if the node is
// down, or if the kernel does not report this.
func (t *Testbed) Waited(name string) (time.Duration, bool) {
	p := t.current(name)
	if p == nil {
		return 0, false
	}
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", p.pid())) // the pattern is valid
	var sum time.Duration
	for _, file := range files {
		var ran, waited time.Duration
		data, err := os.ReadFile(file)
		if err != nil {
			continue // the thread has ended
		}
		if _, err := fmt.Sscan(string(data), &ran, &waited); err == nil {
			sum += waited
		}
	}
	return sum, len(files) > 0
}
