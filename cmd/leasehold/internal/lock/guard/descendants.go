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
	name          string
	zombie        bool
	parent, group int
}

// descendants returns up to MaxListed running descendants of this process, except the members of one process group.
func descendants(exceptGroup int) (found []Process) {
	for next := children(); len(next) > 0 && len(found) < MaxListed; next = next[1:] {
		if s, ok := statusOf(next[0]); ok && !s.zombie && s.group != exceptGroup {
			found = append(found, Process{next[0], s.name})
		}
		next = append(next, childrenOf(next[0])...)
	}
	return found
}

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
