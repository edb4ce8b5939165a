package guard

import (
	"encoding/json"
	"io"
	"math"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// longestSleep bounds the delay after the machine has slept, during which Go's timers stand still.
	longestSleep = 500 * time.Millisecond
	// execTime bounds the wait for the command's start, and for the relay's exit.
	execTime = time.Second
)

// watcher is the state of the guard process.
type watcher struct {
	group    int      // of the command, which leads it
	launcher *os.File // to the process that becomes the command
	dieAt    func(time.Duration) error
	disarm   func() // lets the group outlive the guard
	reports  *json.Encoder

	until   Deadlines
	policy  Policy
	started bool
	exited  bool          // the command itself has ended
	killed  time.Duration // when the first SIGKILL was sent
	outcome Outcome

	leftovers
	foreground
}

// watchOver is the guard process. It ends when no descendant is left to wait for and the wrapper has gone.
func watchOver(link *os.File, command []string) error {
	signals := make(chan os.Signal, 16)
	Notify(signals) // the wrapper passes on those that are meant for the command
	ends := make(chan os.Signal, 1)
	signal.Notify(ends, syscall.SIGCHLD)
	w, err := prepare(command)
	if err != nil {
		return err
	}
	w.reports = json.NewEncoder(link)
	_ = w.reports.Encode(report{Group: w.group}) // fails if the wrapper has gone, which readOrders notices
	orders := make(chan order)
	go readOrders(link, orders)

	timer := time.NewTimer(longestSleep)
	for next := orders; w.reap() && !w.leaves(); timer.Reset(w.enforce()) {
		select {
		case o, open := <-next:
			if !open {
				next = nil
				w.abort()
			} else if w.obey(o) != nil {
				w.abort()
			}
		case s, open := <-w.relay.signals:
			if open {
				w.typed(s)
			} else {
				w.relay.signals = nil
			}
		case s := <-signals:
			w.noteStop(s, Now()+obeyTime)
			if Stops(s) { // systemd is stopping the whole unit, and the command may exit before the wrapper says so
				w.keeping, w.disturbedUntil = false, Now()+obeyTime
			}
		case <-ends:
		case <-timer.C:
		}
	}
	w.returnTerminal()
	w.awaitLateStop(signals)
	_ = w.reports.Encode(report{Outcome: &w.outcome})
	for range orders { // the end of a process takes processor time, which the hand-over needs now
	}
	return nil
}

func prepare(command []string) (*watcher, error) {
	if err := adoptOrphans(); err != nil {
		return nil, err
	}
	dieAt, err := newDeathTimer()
	if err != nil {
		return nil, err
	}
	process, launcher, err := spawn(launchRole, command)
	if err != nil {
		return nil, err
	}
	signal.Ignore(syscall.SIGTTOU) // only now, or the command would inherit it
	w := &watcher{group: process.Pid, launcher: launcher, dieAt: dieAt, outcome: Outcome{NeverRan: true}}
	w.termed, w.forwarded = map[int]bool{}, map[syscall.Signal]int{}
	w.wrapper, _ = unix.Getpgid(os.Getppid()) // fails if the wrapper has gone
	if w.tty = openTerminal(); w.tty >= 0 {
		if w.relay, err = startRelay(w.group); err != nil {
			return nil, err
		}
	}
	w.disarm, err = killOnExit(w.group)
	return w, err
}

func readOrders(link io.Reader, orders chan<- order) {
	defer close(orders)
	for from := json.NewDecoder(link); ; {
		var o order
		if from.Decode(&o) != nil {
			return
		}
		orders <- o
	}
}

func (w *watcher) obey(o order) error {
	if o.Deadlines != nil && !w.outcome.Ended {
		w.until = *o.Deadlines
		if err := w.dieAt(w.until.Kernel); err != nil {
			return err
		}
	}
	if o.Env != nil {
		return w.start(o)
	}
	if o.Terminal {
		w.returnTerminal()
	}
	if o.Signal != 0 {
		w.forward(o.Signal)
	}
	return nil
}

func (w *watcher) start(o order) error {
	if Now() >= w.until.Term {
		return os.ErrDeadlineExceeded
	}
	w.started, w.wantsTTY = true, terminal(0).foreground() > 0 && terminal(1).foreground() > 0
	w.policy = o.Policy
	w.offerTerminal()
	for _, name := range []string{"LISTEN_PID", "WATCHDOG_PID"} { // sd_listen_fds(3) and sd_watchdog_enabled(3) compare them with getpid
		if os.Getenv(name) == strconv.Itoa(os.Getppid()) {
			o.Env = append(o.Env, name+"="+strconv.Itoa(w.group))
		}
	}
	if err := json.NewEncoder(w.launcher).Encode(o); err != nil {
		return err
	}
	// The socket closes at the exec, or brings a byte if that fails. Before that a signal would reach Go's runtime.
	_ = w.launcher.SetReadDeadline(time.Now().Add(execTime))
	failed, _ := w.launcher.Read(make([]byte, 1))
	w.outcome.NeverRan = failed > 0
	return nil
}

// forward passes on a signal from the wrapper. After the command's exit, those that do not ask to stop are dropped: they would kill
// descendants without a report.
func (w *watcher) forward(s syscall.Signal) {
	switch now := Now(); {
	case !w.exited:
		w.signalCommand(s, now)
	case Stops(s), s == syscall.SIGHUP && len(w.unkillable) > 0 && !w.policy.CommandOnly:
		w.stopLeftovers(now)
	}
	w.noteStop(s, w.askedUntil)
}

func (w *watcher) signalCommand(s syscall.Signal, now time.Duration) {
	if w.policy.CommandOnly {
		w.signal(w.group, s)
	} else {
		w.signal(-w.group, s)
		w.forwarded[s]++
	}
	if s == syscall.SIGHUP {
		w.disturbedUntil = now + obeyTime
	}
	if !Stops(s) {
		return
	}
	if w.askedUntil = max(w.askedUntil, now+obeyTime); s == syscall.SIGTERM {
		w.askedUntil = math.MaxInt64
	}
	w.groupGot = !w.policy.CommandOnly
	switch {
	case killable(w.group):
		w.askedAt = now
	case len(w.unkillable) == 0:
		w.askedAt = now
		w.reportUnkillable(w.remaining(func(s status) bool { return !killable(s.pid) }))
	case now >= w.askedAt+repeatTime:
		w.impatient, w.outcome.Status = true, 128+int(s)
		w.kill()
	}
}

// signal takes the pid of kill(2). It also continues the target after a signal that asks it to end, as a shell does.
func (w *watcher) signal(pid int, s syscall.Signal) {
	_ = unix.Kill(pid, s) // fails if the group is empty
	if Stops(s) || s == syscall.SIGHUP {
		_ = unix.Kill(pid, syscall.SIGCONT)
	}
	w.termed[pid] = w.termed[pid] || s == syscall.SIGTERM
}

// working reports whether the command runs, or has descendants that have not been told to exit.
func (w *watcher) working(now time.Duration) bool { return !w.exited || now < w.stopAt || w.keeping }

// abort makes enforce kill everything, because the Lease is lost.
func (w *watcher) abort() {
	now := Now()
	w.outcome.Ended, w.keeping = w.outcome.Ended || w.working(now) || now < w.graceEnd, false
	w.kill()
}

// kill makes enforce kill all descendants that are not spared.
func (w *watcher) kill() {
	if w.killed == 0 {
		w.killed = Now()
		w.noteTerminated(func(status) bool { return true })
	}
}

// reap collects the children that have ended or stopped, and reports whether any descendant is left.
func (w *watcher) reap() bool {
	for {
		var status unix.WaitStatus
		pid, err := unix.Wait4(-1, &status, unix.WNOHANG|unix.WUNTRACED, nil)
		switch {
		case err == unix.EINTR:
		case err != nil: // no child
			return groupExists(w.group)
		case pid == 0:
			return true
		case status.Stopped():
			w.stopped(status.StopSignal())
		case pid == w.group && !w.exited:
			w.commandExited(status)
		case pid == w.relay.pid:
			w.relay.pid = 0
		}
	}
}

// enforce sends the signals that are due, and returns the time until it must look again.
func (w *watcher) enforce() time.Duration {
	now := Now()
	switch {
	case !w.started:
	case now >= w.until.Kill:
		w.abort()
	case now >= w.until.Term && w.working(now):
		w.outcome.Ended, w.keeping = true, false
	case w.graceIsOver(now):
		w.kill()
	}
	switch {
	case w.killed != 0:
		killChildren(w.group, w.spared)
		return min(longestSleep, time.Millisecond+(now-w.killed)/4)
	case !w.started:
		return time.Hour
	case w.outcome.Ended:
		w.terminate()
	case !w.exited:
		w.offerTerminal()
		return min(longestSleep, w.until.Term-now)
	default:
		w.awaitLeftovers(now)
	}
	return min(longestSleep/10, w.until.Kill-now) // no signal tells when a process detaches, or on macOS when a grandchild ends
}
