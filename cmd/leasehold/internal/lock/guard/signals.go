package guard

import (
	"os"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// sweep kills and reaps a dead guard's descendants, which this process has adopted. It returns those that outlive sweepTime.
func sweep(group int, strangers []int) []int {
	for began := Now(); ; time.Sleep(time.Millisecond + (Now()-began)/4) {
		left := killChildren(group, strangers)
		if len(left) == 0 && !groupExists(group) {
			return nil
		}
		if Now()-began >= sweepTime {
			if len(left) == 0 {
				return []int{-group}
			}
			return left
		}
		for _, pid := range left {
			_, _ = unix.Wait4(pid, nil, unix.WNOHANG, nil)
		}
	}
}

// killChildren kills a group and all children but those to spare, and returns these children. Their children become ours when they end.
// Nobody else reaps them, so no id can have been reused.
func killChildren(group int, spare []int) []int {
	signalGroup(group, syscall.SIGKILL)
	found := slices.DeleteFunc(children(), func(pid int) bool { return slices.Contains(spare, pid) })
	for _, pid := range found {
		signalGroup(pid, syscall.SIGKILL) // if it leads one: this is faster than a tree that forks
		_ = unix.Kill(pid, syscall.SIGKILL)
	}
	return found
}

// termStrays sends SIGTERM to the children that have left a group.
func termStrays(group int) {
	for _, pid := range children() {
		if its, err := unix.Getpgid(pid); err == nil && its != group {
			_ = unix.Kill(pid, syscall.SIGTERM)
		}
	}
}

// signalGroup does nothing for a group that is not known yet: kill(2) has other meanings for 0 and -1.
func signalGroup(group int, s syscall.Signal) {
	if group > 1 {
		_ = unix.Kill(-group, s)
	}
}

func groupExists(group int) bool { return group > 1 && unix.Kill(-group, 0) == nil }

// terminal is a descriptor of the controlling terminal, or any other.
type terminal int

func openTerminal() terminal {
	fd, _ := unix.Open("/dev/tty", os.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0) // -1 without one
	return terminal(fd)
}

// foreground returns the process group that has the terminal, or 0 if t is not the controlling terminal.
func (t terminal) foreground() int {
	group, err := unix.IoctlGetInt(int(t), unix.TIOCGPGRP)
	if err != nil {
		return 0
	}
	return group
}

// give fails if the terminal or the group has gone. The caller must ignore SIGTTOU.
func (t terminal) give(group int) { _ = unix.IoctlSetPointerInt(int(t), unix.TIOCSPGRP, group) }
