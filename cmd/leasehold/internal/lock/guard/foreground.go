package guard

import (
	"os"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
)

// foreground is the guard's state for sharing a terminal. The command and the wrapper are in different process groups, and only one
// group can use the terminal at a time. It goes to the one that was last stopped for trying.
type foreground struct {
	tty      terminal
	wrapper  int  // the wrapper's group
	wantsTTY bool // the command gets the terminal as soon as the wrapper has it
	hasTTY   bool
	demanded bool // the terminal has stopped the command
	hungUp   bool

	relay     relay
	forwarded map[syscall.Signal]int // sent to the group by the guard, and not yet reported by the relay
}

// stopped undoes Ctrl-Z: the shell would not see the stop, and a stopped command would keep its Lease.
func (w *watcher) stopped(by syscall.Signal) {
	switch {
	case by == syscall.SIGTTIN, by == syscall.SIGTTOU:
		w.wantsTTY, w.demanded = true, true
	case by == syscall.SIGTSTP, w.hasTTY: // some editors stop themselves with SIGSTOP
		signalGroup(w.group, syscall.SIGCONT)
	}
}

func (w *watcher) offerTerminal() {
	switch owner := w.tty.foreground(); {
	case w.wantsTTY && owner > 0 && (owner == w.wrapper || owner == w.group):
		w.wantsTTY, w.hasTTY = false, true
		w.tty.give(w.group)
		signalGroup(w.group, syscall.SIGCONT)
	case w.demanded && owner == w.group && anyDescendant(func(s status) bool { return s.stopped && s.group == w.group }):
		// The password prompts of ssh and sudo catch SIGTTOU and then stop themselves, which may be after the SIGCONT above.
		signalGroup(w.group, syscall.SIGCONT)
	case w.wantsTTY && w.demanded && !w.hungUp && orphaned(w.wrapper):
		// No shell can resume the command. The kernel sends the same signals to a stopped group that becomes orphaned.
		w.hungUp = true
		w.signal(-w.group, syscall.SIGHUP)
	}
}

// orphaned reports whether the wrapper's group has lost its connection to the session's shell, because a caller has exited.
func orphaned(group int) bool {
	if session, _ := unix.Getsid(0); session == group {
		return false
	}
	ancestor := os.Getppid()
	for s, ok := statusOf(ancestor); ok && s.group == group; s, ok = statusOf(ancestor) {
		ancestor = s.parent
	}
	return detached(ancestor)
}

// returnTerminal also continues the wrapper's group, in which the terminal may have stopped a pager.
func (w *watcher) returnTerminal() {
	if owner := w.tty.foreground(); w.hasTTY && (owner == w.group || w.exited && !groupExists(owner)) {
		w.hasTTY = false
		w.tty.give(w.wrapper)
		signalGroup(w.wrapper, syscall.SIGCONT)
	}
}

// typed handles a signal that the relay has reported.
func (w *watcher) typed(s syscall.Signal) {
	switch {
	case w.forwarded[s] > 0:
		w.forwarded[s]--
	case w.hasTTY && !controlsJobs(w.group):
		w.groupGot, w.disturbedUntil = true, Now()+obeyTime
		w.noteStop(s, w.disturbedUntil)
		if !slices.Contains(w.outcome.Typed, s) {
			w.outcome.Typed = append(w.outcome.Typed, s)
		}
	}
}

// controlsJobs reports whether a child has chosen to ignore the signals that an interactive shell ignores. Such a shell always has a
// process group of its own, so its caller never gets Ctrl-C.
func controlsJobs(pid int) bool {
	own, _ := statusOf(os.Getpid())
	its, _ := statusOf(pid)
	return its.ignores(syscall.SIGTSTP) && its.ignores(syscall.SIGTTOU) && !own.ignores(syscall.SIGTSTP)
}
