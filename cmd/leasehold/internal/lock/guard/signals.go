package guard

import (
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Notify relays to c the signals that are meant for the command.
func Notify(c chan<- os.Signal) {
	signal.Notify(c, append(systemSignals(), syscall.SIGTERM, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGABRT, syscall.SIGUSR1, syscall.SIGUSR2,
		syscall.SIGWINCH, syscall.SIGALRM)...)
	notifyHangup(c)
}

// notifyHangup leaves SIGHUP ignored under nohup(1), also for the command.
func notifyHangup(c chan<- os.Signal) {
	if !signal.Ignored(syscall.SIGHUP) {
		signal.Notify(c, syscall.SIGHUP)
	}
}

// Stops reports whether s asks a program to exit.
func Stops(s os.Signal) bool {
	return s == syscall.SIGTERM || s == syscall.SIGINT || s == syscall.SIGQUIT || s == syscall.SIGABRT
}

// Reloads reports whether servers commonly reload their configuration or reopen their logs on s.
func Reloads(s os.Signal) bool {
	return s == syscall.SIGHUP || s == syscall.SIGUSR1 || s == syscall.SIGUSR2
}

// sweep kills and reaps a dead guard's descendants, which this process has adopted. It returns those that outlive sweepTime.
func sweep(group int, strangers []int) []Process {
	for began := Now(); ; time.Sleep(time.Millisecond + (Now()-began)/4) {
		left := killChildren(group, func(pid int) bool { return slices.Contains(strangers, pid) })
		if len(left) == 0 && !groupExists(group) {
			return nil
		}
		if Now()-began >= sweepTime {
			return survivors(group, left)
		}
		for _, pid := range left {
			_, _ = unix.Wait4(pid, nil, unix.WNOHANG, nil)
		}
	}
}

// survivors lists some children with their descendants, or else the group.
func survivors(group int, pids []int) []Process {
	found := listDescendants(func(s status) bool {
		if slices.Contains(pids, s.parent) {
			pids = append(pids, s.pid)
		}
		return slices.Contains(pids, s.pid)
	})
	if len(found) == 0 {
		return []Process{{PID: -group}}
	}
	return found
}

// killChildren kills a group and all children but those to spare, and returns these children. Their children become ours when they end.
// Nobody else reaps them, so no id can have been reused.
func killChildren(group int, spare func(pid int) bool) []int {
	signalGroup(group, syscall.SIGKILL)
	found := slices.DeleteFunc(children(), spare)
	for _, pid := range found {
		signalGroup(pid, syscall.SIGKILL) // if it leads one: this is faster than a tree that forks
		_ = unix.Kill(pid, syscall.SIGKILL)
	}
	return found
}

// signalGroup does nothing for a group that is not known yet: kill(2) has other meanings for 0 and -1.
func signalGroup(group int, s syscall.Signal) {
	if group > 1 {
		_ = unix.Kill(-group, s)
	}
}

func groupExists(group int) bool { return group > 1 && unix.Kill(-group, 0) == nil }
