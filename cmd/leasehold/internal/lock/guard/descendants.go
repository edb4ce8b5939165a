package guard

import (
	"fmt"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// MaxListed bounds a list of processes in a report.
	MaxListed = 20
	// ownerTime is how long a zombie is left to os/exec, which waits for a credential plugin and needs its status.
	ownerTime = 500 * time.Millisecond
)

// Process identifies a descendant in a message. A negative PID is a process group whose members are unknown.
type Process struct {
	PID  int
	Name string `json:",omitempty"`
}

func (p Process) String() string {
	if p.PID < 0 {
		return fmt.Sprint("process group ", -p.PID)
	}
	return fmt.Sprintf("%s (PID %d)", p.Name, p.PID)
}

// status is a line of /proc/PID/stat.
type status struct {
	name               string
	zombie, stopped    bool
	pid, parent, group int
	ignored            uint64 // bit n-1 stands for signal n
}

func (s status) ignores(signal syscall.Signal) bool { return s.ignored&(1<<(signal-1)) != 0 }

// descendants yields those of this process, parents first. Of the zombies it yields only its own children: they may have running
// threads, or children that were adopted too late to be seen.
func descendants(yield func(status) bool) {
	for next := children(); len(next) > 0; next = append(next[1:], childrenOf(next[0])...) {
		s, ok := statusOf(next[0])
		if !ok && !killable(next[0]) { // /proc is mounted with hidepid
			s, ok = status{pid: next[0], name: "unknown"}, true
		}
		if ok && (!s.zombie || s.parent == os.Getpid()) && !yield(s) {
			return
		}
	}
}

func anyDescendant(match func(status) bool) bool {
	for s := range descendants {
		if match(s) {
			return true
		}
	}
	return false
}

// listDescendants returns up to MaxListed running descendants.
func listDescendants(match func(status) bool) (found []Process) {
	for s := range descendants {
		if !s.zombie && match(s) {
			if found = append(found, Process{s.pid, s.name}); len(found) == MaxListed {
				break
			}
		}
	}
	return found
}

// detached reports whether a process is in another session than this one. It can never return, and neither can its later children.
func detached(pid int) bool {
	own, _ := unix.Getsid(0)
	its, err := unix.Getsid(pid)
	return err == nil && its != own
}

func killable(pid int) bool { return unix.Kill(pid, 0) != unix.EPERM }

func children() []int { return childrenOf(os.Getpid()) }

// reapAdopted reaps the children that this process has adopted or inherited, as PID 1 of a container must, but never the guard. stop
// returns those of strangers that it has not reaped, whose IDs therefore cannot have been reused.
func reapAdopted(guard int, strangers []int) (stop func() []int) {
	exits, stopping, stopped := make(chan os.Signal, 1), make(chan struct{}), make(chan struct{})
	signal.Notify(exits, syscall.SIGCHLD)
	go func() {
		defer close(stopped)
		defer signal.Stop(exits)
		for {
			zombies := slices.DeleteFunc(children(), func(pid int) bool {
				s, _ := statusOf(pid)
				return pid == guard || !s.zombie
			})
			if len(zombies) > 0 {
				select {
				case <-time.After(ownerTime):
				case <-stopping:
					return
				}
			}
			for _, pid := range zombies {
				if reaped, _ := unix.Wait4(pid, nil, unix.WNOHANG, nil); reaped == pid {
					strangers = slices.DeleteFunc(strangers, func(stranger int) bool { return stranger == pid })
				}
			}
			select {
			case <-exits:
			case <-stopping:
				return
			}
		}
	}()
	return func() []int {
		close(stopping)
		<-stopped
		return strangers
	}
}
