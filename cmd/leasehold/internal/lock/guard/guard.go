// Package guard runs a command so that it ends by a deadline, whatever happens to the program that started it. It uses no network.
//
// Three processes of this binary take part. The wrapper calls Start and sends deadlines. Its child, the guard, enforces them. The guard's
// child waits, and then becomes the command; so its process group exists and is guarded before the command's first instruction. On a
// terminal there is a fourth, the relay.
//
//	wrapper killed          the guard reads end of file, and kills
//	wrapper stopped         no new deadline arrives
//	guard killed, or both   the kernel kills the command's group (Linux); a living wrapper kills the rest
//	guard stopped, or both  a timer of the kernel kills the guard (Linux)
package guard

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"os/signal"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Deadlines are times by Now at which the command ends.
type Deadlines struct {
	Term   time.Duration // its process group gets SIGTERM, and later deadlines no longer count
	Kill   time.Duration // all its descendants get SIGKILL
	Kernel time.Duration // the kernel kills the guard, and with it the group
}

// Policy says how a command is treated while its Lease is held. It does not affect Deadlines.
type Policy struct {
	GracePeriod  time.Duration // how long descendants may run on after the command has exited
	KeepDetached bool          // if it exits by itself, descendants in other sessions are left running
	CommandOnly  bool          // Signal reaches the command, and not its process group
}

// Outcome is the end of a command.
type Outcome struct {
	Status   int  // its exit status, or 128 + the signal that ended it
	Ended    bool // by the guard or by Kill, so Status means nothing
	NeverRan bool
	Stopped  bool // it exited after SIGTERM, SIGINT or SIGQUIT had asked lock to stop
	CtrlC    bool // it had the terminal, and SIGINT ended it
	Helpers  bool // some of Terminated were detached, and no stop was requested
	// ExitedAt is the time by Now at which the command exited, or 0.
	ExitedAt time.Duration
	// Typed are the signals that the terminal sent to it, and that the wrapper's process group has missed.
	Typed []syscall.Signal `json:",omitempty"`
	// Kept are the descendants that Policy.KeepDetached has left running.
	Kept []Process `json:",omitempty"`
	// Terminated are descendants that outlived the command and were signalled for that reason.
	Terminated []Process `json:",omitempty"`
	// Survivors are descendants that could not be killed, such as those of another user.
	Survivors []Process `json:",omitempty"`
}

// order goes from the wrapper to the guard, and from the guard to its child.
type order struct {
	Deadlines *Deadlines     `json:",omitempty"`
	Env       []string       `json:",omitempty"` // start the command, with these variables added
	Policy    Policy         `json:",omitzero"`  // with Env
	Signal    syscall.Signal `json:",omitempty"`
	Terminal  bool           `json:",omitempty"` // give the terminal back to the wrapper's group
}

// report goes from the guard to the wrapper: first the group, and the outcome when no descendant is left to wait for.
type report struct {
	Group      int       `json:",omitempty"`
	Lingering  []Process `json:",omitempty"` // at most once, during the grace period
	Unkillable []Process `json:",omitzero"`  // at each change, so it may be empty
	Outcome    *Outcome  `json:",omitempty"`
}

// sweepTime is how long a process may outlive SIGKILL before it counts as unkillable.
const sweepTime = 5 * time.Second

// Guard is the wrapper's handle. Its methods may be called from any goroutine.
type Guard struct {
	process *os.Process
	link    *os.File
	overdue *time.Timer   // stands in for the kernel's timer, which macOS lacks
	done    chan struct{} // closed after outcome is set
	outcome Outcome
	reaped  chan struct{}
	group   atomic.Int64 // the command's; written by await
	askedAt atomic.Int64 // when Signal last got a request to stop, by Now

	lingering, unkillable chan []Process
}

// Start starts the guard for a command, which does not run before Run. The caller must call Close.
func Start(command []string) (*Guard, error) {
	if err := adoptOrphans(); err != nil {
		return nil, err
	}
	strangers := children() // from a shell that ran exec
	process, link, err := spawn(guardRole, command)
	if err != nil {
		return nil, err
	}
	g := &Guard{process: process, link: link, done: make(chan struct{}), reaped: make(chan struct{}), lingering: make(chan []Process, 1)}
	g.unkillable = make(chan []Process)
	g.overdue = time.AfterFunc(math.MaxInt64, g.Kill)
	go g.await(reapAdopted(process.Pid, strangers))
	return g, nil
}

// Extend replaces the deadlines.
func (g *Guard) Extend(until Deadlines) {
	g.send(order{Deadlines: &until})
	g.overdue.Reset(until.Kernel - Now())
}

// Run starts the command with more variables, NAME=VALUE, unless the first deadline has passed.
func (g *Guard) Run(until Deadlines, policy Policy, env ...string) {
	stops := make(chan os.Signal, 3)
	signal.Notify(stops, syscall.SIGTSTP, syscall.SIGTTIN, syscall.SIGTTOU)
	g.send(order{Deadlines: &until, Env: env, Policy: policy})
	g.overdue.Reset(until.Kernel - Now())
	go g.keepRunning(stops)
}

// Signal sends a signal to the running command's process group, or to the command alone if the Policy says so.
// Even after Done, it counts for Outcome.Stopped.
func (g *Guard) Signal(s syscall.Signal) {
	if Stops(s) && s != syscall.SIGABRT {
		g.askedAt.Store(int64(Now()))
	}
	g.send(order{Signal: s})
}

// Kill ends the command and its descendants at once, also if the guard is stopped.
func (g *Guard) Kill() { _ = g.process.Kill() } // fails if it has ended

// Done is closed when the command and its descendants have ended, except those that the Outcome lists, and if the guard dies before Run.
func (g *Guard) Done() <-chan struct{} { return g.done }

// Lingering delivers the descendants that still run a moment after the command has exited, at most once.
func (g *Guard) Lingering() <-chan []Process { return g.lingering }

// Unkillable delivers the processes that the guard waits for because it cannot terminate them, whenever they change. The caller of Run
// must receive from it until Done.
func (g *Guard) Unkillable() <-chan []Process { return g.unkillable }

// Outcome waits for Done.
func (g *Guard) Outcome() Outcome {
	<-g.done
	outcome, askedAt := g.outcome, time.Duration(g.askedAt.Load())
	// The guard may have reported before it saw a request that went to all processes.
	outcome.Stopped = outcome.Stopped || askedAt != 0 && (askedAt-outcome.ExitedAt).Abs() < repeatTime
	return outcome
}

// Close ends all processes, except those that the Outcome has left running, and waits for them.
func (g *Guard) Close() {
	g.Kill()
	<-g.reaped
	g.link.Close()
}

// send fails only if the guard has ended, which await reports.
func (g *Guard) send(o order) { _ = json.NewEncoder(g.link).Encode(o) }

func (g *Guard) await(stopReaping func() (strangers []int)) {
	defer close(g.reaped)
	var told report
	reports := json.NewDecoder(g.link)
	for told.Outcome == nil && reports.Decode(&told) == nil {
		g.group.Store(int64(told.Group))
		switch {
		case told.Lingering != nil:
			g.lingering <- told.Lingering
		case told.Unkillable != nil:
			g.unkillable <- told.Unkillable
		}
		told = report{Group: told.Group, Outcome: told.Outcome}
	}
	if told.Outcome != nil {
		g.outcome = *told.Outcome
		close(g.done)
		stopReaping()
		_, _ = g.process.Wait()
		return
	}
	strangers := stopReaping()
	_, _ = g.process.Wait() // its children are now ours
	g.outcome = Outcome{Ended: true, Survivors: sweep(told.Group, strangers)}
	if tty := openTerminal(); told.Group != 0 && tty.foreground() == told.Group {
		signal.Ignore(syscall.SIGTTOU)
		tty.give(unix.Getpgrp())
		_ = unix.Kill(0, syscall.SIGCONT)
	}
	close(g.done)
}

// The roles stand in place of the program's name, where no user's arguments can.
const (
	guardRole  = "leasehold-lock-guard"
	launchRole = "leasehold-lock-waiting"
	relayRole  = "leasehold-lock-relay"
)

// Exit statuses of a command that did not run, as in env(1) and timeout(1).
const (
	StatusFailed    = 125
	StatusCannotRun = 126
	StatusNotFound  = 127
)

// init does not return if Start made this process. It runs before the packages of Kubernetes fill their tables, which takes most of a
// start's time and memory; and an exec must free that memory during the hand-over.
func init() {
	if len(os.Args) < 3 || os.Args[0] != guardRole && os.Args[0] != launchRole && os.Args[0] != relayRole {
		return
	}
	fd, err := strconv.Atoi(os.Args[1])
	if err == nil {
		unix.CloseOnExec(fd)
		switch link := os.NewFile(uintptr(fd), "link"); os.Args[0] {
		case guardRole:
			err = watchOver(link, os.Args[2:])
		case launchRole:
			err = launch(link, os.Args[2:])
		case relayRole:
			err = reportSignals(link, os.Args[2])
		}
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "leasehold:", err)
		os.Exit(StatusOf(err))
	}
	os.Exit(0)
}

// spawn starts this binary in a role and in a process group of its own, and returns a socket to it. The socket keeps its number, so that
// the command inherits each of the user's descriptors.
func spawn(role string, command []string) (*os.Process, *os.File, error) {
	program, err := executable()
	if err != nil {
		return nil, nil, err
	}
	ends, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err != nil {
		return nil, nil, fmt.Errorf("failed to start the helper process %s: %w", role, err)
	}
	defer unix.Close(ends[1])
	unix.CloseOnExec(ends[0])
	err = unix.SetNonblock(ends[0], true) // for deadlines
	link := os.NewFile(uintptr(ends[0]), "link")
	process, failed := os.StartProcess(program, append([]string{role, strconv.Itoa(ends[1])}, command...),
		&os.ProcAttr{Files: []*os.File{os.Stdin, os.Stdout, os.Stderr}, Sys: &syscall.SysProcAttr{Setpgid: true}})
	if err := errors.Join(err, failed); err != nil {
		link.Close()
		return nil, nil, fmt.Errorf("failed to start the helper process %s: %w", role, err)
	}
	return process, link, nil
}
