package testbed

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"syscall"
	"time"
)

// killedWithin is longer than the kernel needs to end a killed process, even if that waits for its disk.
const killedWithin = 30 * time.Second

// stoppedWithin is longer than a node takes at most to stop gracefully.
const stoppedWithin = 60 * time.Second

// Kill ends nodes with SIGKILL, one signal right after the other. A node that is down stays so.
func (t *Testbed) Kill(names ...string) error {
	processes, err := t.signal(syscall.SIGKILL, names...)
	for name, p := range processes {
		err = errors.Join(err, t.nodes[name].killTracer(p))
	}
	dying := slices.Collect(maps.Values(processes))
	for name := range processes {
		dying = append(dying, t.apiServerOf(name))
	}
	for _, p := range dying {
		if p != nil && !p.await(killedWithin) {
			err = errors.Join(err, fmt.Errorf("process %d did not exit after SIGKILL", p.pid()))
		}
	}
	return err
}

// Alive reports whether a node's process exists, paused or not.
func (t *Testbed) Alive(name string) bool { return t.current(name) != nil }

// current returns the running process of a node, or nil.
func (t *Testbed) current(name string) *process {
	n := t.nodes[name]
	if n == nil {
		return nil
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.process.running() {
		return nil
	}
	return n.process
}

// Stop ends a node gracefully, and returns when it has ended. It resumes a paused node first.
func (t *Testbed) Stop(ctx context.Context, name string) error {
	processes, err := t.signal(syscall.SIGTERM, name)
	p := processes[name]
	if err := errors.Join(err, t.Resume(name)); err != nil || p == nil {
		return err
	}
	select {
	case <-p.ended:
	case <-ctx.Done():
		return fmt.Errorf("failed to stop %s: %w", name, ctx.Err())
	case <-time.After(stoppedWithin):
		return fmt.Errorf("failed to stop %s: it did not exit within %s", name, stoppedWithin)
	}
	if p.err != nil && !t.runsEtcd() { // etcd ends by raising the signal again
		return fmt.Errorf("%s did not shut down cleanly: %w", name, p.err)
	}
	return nil
}

// Pause freezes processes with SIGSTOP, one signal right after the other.
func (t *Testbed) Pause(names ...string) error {
	processes, err := t.signal(syscall.SIGSTOP, names...)
	if err == nil && len(processes) == 0 {
		err = fmt.Errorf("failed to pause %v: none of these nodes is running", names)
	}
	for _, p := range processes {
		err = errors.Join(err, awaitStopped(p))
	}
	return err
}

// Resume lets paused processes continue.
func (t *Testbed) Resume(names ...string) error {
	_, err := t.signal(syscall.SIGCONT, names...)
	return err
}

// signal sends a signal to the running ones of the nodes, one right after the other, and returns their processes by node.
func (t *Testbed) signal(s syscall.Signal, names ...string) (processes map[string]*process, err error) {
	processes = map[string]*process{}
	for _, name := range names {
		if t.nodes[name] == nil {
			return nil, fmt.Errorf("unknown node %q", name)
		}
		if p := t.current(name); p != nil {
			processes[name] = p
		}
	}
	for _, name := range names {
		err = errors.Join(err, t.signalAPIServer(s, name))
	}
	for _, p := range processes {
		if s == syscall.SIGKILL || s == syscall.SIGTERM {
			p.asked.Store(true)
		}
		err = errors.Join(err, p.signal(s))
	}
	return processes, err
}
