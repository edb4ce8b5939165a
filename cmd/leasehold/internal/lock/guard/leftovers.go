package guard

import (
	"fmt"
	"os"
	"runtime"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// leftoverTime is the least that a command's descendants get between SIGTERM and SIGKILL while the Lease is held.
	leftoverTime = 3 * time.Second
	// A command that exits within obeyTime of SIGINT, SIGQUIT or SIGABRT has obeyed it. Many survive them: a JVM prints its threads.
	obeyTime = 5 * time.Second
	// settleTime is for a signal that made the command exit to reach the other processes, including the wrapper.
	settleTime = 100 * time.Millisecond
	// lingerTime is how long after the command's exit its remaining descendants are reported. Helpers get at least that long to detach.
	lingerTime = time.Second
	// Signals within repeatTime are one request: timeout(1) and systemd signal both a process and its group.
	repeatTime = time.Second
)

// leftovers is the guard's state for the descendants that outlive the command. Times are by Now.
type leftovers struct {
	askedAt        time.Duration // of the request to stop; 0 if there is none
	askedUntil     time.Duration // an exit before this time was asked for
	stoppedUntil   time.Duration // an exit before this time is recorded as a requested stop
	disturbedUntil time.Duration // an exit before this time may be due to a signal
	groupGot       bool          // a request to stop has reached the whole group
	impatient      bool          // a signal has asked not to wait for processes that cannot be killed

	exitedAt time.Duration
	lingerAt time.Duration // when to report them; 0 afterwards
	stopAt   time.Duration // when they get SIGTERM
	graceEnd time.Duration // no SIGKILL before this time, unless the Lease is lost
	keeping  bool          // detached processes are neither waited for nor signalled

	termed     map[int]bool // the pids of kill(2) that have had a SIGTERM; for many programs a second one means "hurry"
	noted      bool         // the outcome lists those that got SIGTERM
	unkillable []Process    // as last reported
}

func (w *watcher) commandExited(status unix.WaitStatus) {
	for _, s := range w.relay.stop(min(execTime, w.until.Term-Now())) {
		w.typed(s)
	}
	now := Now()
	w.exited, w.exitedAt, w.graceEnd, w.outcome.Status = true, now, now+w.policy.GracePeriod, status.ExitStatus()
	if status.Signaled() {
		w.outcome.Status, w.outcome.CtrlC = 128+int(status.Signal()), w.hasTTY && status.Signal() == syscall.SIGINT
	}
	typed := w.hasTTY && (w.outcome.Status == 128+int(syscall.SIGINT) || w.outcome.Status == 128+int(syscall.SIGQUIT))
	w.outcome.ExitedAt, w.outcome.Stopped = now, typed || now < w.stoppedUntil
	switch {
	case w.outcome.Ended, w.termed[-w.group]:
		w.stopAt = now
	case typed, now < w.askedUntil:
		w.askedAt, w.stopAt = now, max(w.graceEnd, now+settleTime) // see obeying
	default:
		killed := slices.Contains([]syscall.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGHUP, syscall.SIGKILL}, status.Signal())
		if w.keeping = w.policy.KeepDetached && !killed && now >= w.disturbedUntil; w.keeping {
			w.graceEnd = max(w.graceEnd, now+lingerTime)
		}
		w.askedAt, w.stopAt = 0, w.graceEnd
	}
	w.lingerAt = now + lingerTime
	w.reportUnkillable(nil)
	w.returnTerminal() // Ctrl-C must reach the wrapper, which reports what it terminates
}

// stopLeftovers handles a request to stop after the command's exit. The first one brings SIGTERM forward, and a repeated one SIGKILL.
func (w *watcher) stopLeftovers(now time.Duration) {
	w.stopAt = min(w.stopAt, now)
	if now < w.exitedAt+repeatTime { // the same request may have made the command exit
		w.keeping = false
	} else {
		w.impatient = true
	}
	if w.askedAt == 0 {
		w.askedAt = now
	} else if w.impatient && now >= w.askedAt+repeatTime {
		w.graceEnd = min(w.graceEnd, now+leftoverTime)
	}
}

// awaitLeftovers does what is due between the command's exit and SIGKILL, while the Lease is held.
func (w *watcher) awaitLeftovers(now time.Duration) {
	if w.askedAt != 0 {
		w.offerTerminal() // to restore its settings; without a request to stop, Ctrl-C would kill them without a report
		if now < w.stopAt && now >= w.exitedAt+settleTime && !w.obeying() {
			w.stopAt = now
		}
	}
	if now >= w.stopAt {
		w.terminate()
	}
	if w.lingerAt != 0 && now >= w.lingerAt && now < w.graceEnd {
		w.lingerAt = 0
		_ = w.reports.Encode(report{Lingering: w.remaining(w.awaited)}) // fails if the wrapper has gone
	}
}

// obeying reports whether a process of the group may be shutting down on a signal other than SIGTERM, which SIGTERM could cut short.
// A shell's background jobs are not: they ignore SIGINT and SIGQUIT.
func (w *watcher) obeying() bool {
	return w.groupGot && anyDescendant(func(s status) bool {
		background := s.ignores(syscall.SIGINT) && s.ignores(syscall.SIGQUIT)
		return s.group == w.group && !s.zombie && !background
	})
}

// graceIsOver reports whether SIGKILL is due although the Lease is held.
func (w *watcher) graceIsOver(now time.Duration) bool {
	return w.exited && now >= w.stopAt+leftoverTime && (now >= w.graceEnd || w.impatient && !w.anyKillable())
}

// awaited reports whether a descendant delays the release.
func (w *watcher) awaited(s status) bool { return !w.spared(s.pid) }

func (w *watcher) anyKillable() bool {
	return runtime.GOOS != "linux" || anyDescendant(func(s status) bool { return w.awaited(s) && killable(s.pid) })
}

// spared reports whether a descendant is exempt from signals.
func (w *watcher) spared(pid int) bool { return w.keeping && detached(pid) }

// leaves reports whether the guard is done although descendants remain, and adds those to the outcome.
func (w *watcher) leaves() bool {
	now := Now()
	if w.keeping && now >= w.exitedAt+settleTime && now < w.until.Term && len(children()) > 0 {
		if only, coprocesses := onlyHelpers(); only {
			if coprocesses {
				w.disarm()
			}
			w.outcome.Kept = listDescendants(func(status) bool { return true })
			return true
		}
	}
	if !w.started || w.killed == 0 || now < w.killed+sweepTime && w.anyKillable() {
		return false
	}
	// A request that stopped the command gives up only on helpers. Other processes may be its work, which is still shutting down.
	left := w.remaining(w.awaited)
	if len(left) > 0 && (w.impatient || w.askedAt != 0 && !slices.ContainsFunc(left, func(p Process) bool { return !detached(p.PID) })) {
		w.outcome.Survivors = left
		return true
	}
	w.reportUnkillable(left)
	return false
}

func (w *watcher) reportUnkillable(left []Process) {
	if slices.Equal(left, w.unkillable) {
		return
	}
	w.unkillable = left
	if w.reports.Encode(report{Unkillable: append([]Process{}, left...)}) != nil && len(left) > 0 { // the wrapper has gone
		go fmt.Fprintf(os.Stderr, "leasehold: cannot kill the processes %q; they keep running without the Lease\n", left)
	}
}

// terminate sends one SIGTERM to the group, and to each child that has left it or to the group that this child leads. More children
// appear as their parents exit.
func (w *watcher) terminate() {
	if !w.noted {
		w.noted = true
		// If the user has signalled the group, its members are reported only if they must be killed.
		w.noteTerminated(func(s status) bool { return s.group != w.group || !w.termed[-w.group] })
	}
	if !w.termed[-w.group] {
		w.signal(-w.group, syscall.SIGTERM)
	}
	for _, pid := range children() {
		switch group, err := unix.Getpgid(pid); {
		case err != nil, w.termed[-group], w.termed[pid], w.spared(pid):
		case group == pid:
			w.signal(-pid, syscall.SIGTERM)
		default:
			w.signal(pid, syscall.SIGTERM)
		}
	}
}

// noteTerminated adds descendants to the outcome. After a lost Lease it does nothing, so that no signal is delayed.
func (w *watcher) noteTerminated(match func(status) bool) {
	if w.outcome.Ended {
		return
	}
	for _, p := range w.remaining(func(s status) bool { return match(s) && w.awaited(s) && killable(s.pid) && s.pid != w.relay.pid }) {
		if len(w.outcome.Terminated) < MaxListed && !slices.Contains(w.outcome.Terminated, p) {
			w.outcome.Terminated = append(w.outcome.Terminated, p)
			w.outcome.Helpers = w.outcome.Helpers || w.askedAt == 0 && detached(p.PID)
		}
	}
}

// remaining lists descendants. On macOS the group stands for them.
func (w *watcher) remaining(match func(status) bool) []Process {
	if runtime.GOOS != "linux" && match(status{pid: -w.group, group: w.group}) {
		return []Process{{PID: -w.group}}
	}
	return listDescendants(match)
}
