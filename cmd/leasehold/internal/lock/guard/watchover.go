package guard

import (
	"encoding/json"
	"io"
	"math"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// leftoverTime is what a command's descendants get between SIGTERM and SIGKILL when it has ended.
	leftoverTime = 3 * time.Second
	// A command that exits within obeyTime of SIGINT, SIGQUIT or SIGABRT has obeyed it. Many survive them: a JVM prints its threads.
	obeyTime = 5 * time.Second
	// settleTime keeps processes that exit on the same signal as the command out of the report.
	settleTime = 100 * time.Millisecond
	// lingerTime is how long after the command's exit its remaining descendants are reported.
	lingerTime = time.Second
	// longestSleep bounds the delay after the machine has slept, during which Go's timers stand still.
	longestSleep = 500 * time.Millisecond
	// execTime bounds the wait for the command's start.
	execTime = time.Second
)

// watcher is the state of the guard process.
type watcher struct {
	group    int      // of the command, which leads it
	launcher *os.File // to the process that becomes the command
	dieAt    func(time.Duration) error
	reports  *json.Encoder

	until        Deadlines
	policy       Policy
	started      bool
	askedUntil   time.Duration // an exit before this time was asked for, and has no grace period
	termed       bool          // the group has had a SIGTERM; for many programs a second one means "hurry"
	straysTermed bool
	exited       bool          // the command itself has ended
	lingerAt     time.Duration // when to report its leftovers; 0 afterwards
	stopAt       time.Duration // when they get SIGTERM
	killed       time.Duration // when the first SIGKILL was sent
	outcome      Outcome

	tty      terminal
	wrapper  int  // the wrapper's group
	wantsTTY bool // the command gets the terminal as soon as the wrapper has it
	hasTTY   bool
}

// watchOver is the guard process. It ends when no descendant is left and the wrapper has gone.
func watchOver(link *os.File, command []string) error {
	Notify(make(chan os.Signal, 1)) // the wrapper passes on those that are meant for the command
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
	for next := orders; w.reap(); timer.Reset(w.enforce()) {
		select {
		case o, open := <-next:
			if !open {
				next = nil
				w.abort()
			} else if w.obey(o) != nil {
				w.abort()
			}
		case <-ends:
		case <-timer.C:
		}
	}
	if w.hasTTY && !groupExists(w.tty.foreground()) {
		w.tty.give(w.wrapper)
	}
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
	w := &watcher{group: process.Pid, launcher: launcher, dieAt: dieAt, outcome: Outcome{NeverRan: true}, tty: openTerminal()}
	w.wrapper, _ = unix.Getpgid(os.Getppid()) // fails if the wrapper has gone
	return w, killOnExit(w.group)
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

// forward passes on a signal from the wrapper. After the command's exit, one that asks to stop cuts the grace period short, and others
// are dropped: they would kill descendants without a report.
func (w *watcher) forward(s syscall.Signal) {
	switch {
	case w.exited && Stops(s):
		w.stopAt = min(w.stopAt, Now())
	case w.exited:
	case w.policy.CommandOnly:
		w.signal(w.group, s)
	default:
		w.signal(-w.group, s)
	}
	if s == syscall.SIGTERM {
		w.askedUntil = math.MaxInt64
	} else if Stops(s) {
		w.askedUntil = max(w.askedUntil, Now()+obeyTime)
	}
}

// signal takes the pid of kill(2). It also continues the target after a signal that asks it to end, as a shell does.
func (w *watcher) signal(pid int, s syscall.Signal) {
	_ = unix.Kill(pid, s) // fails if the group is empty
	if Stops(s) || s == syscall.SIGHUP {
		_ = unix.Kill(pid, syscall.SIGCONT)
	}
	w.termed = w.termed || s == syscall.SIGTERM && pid < 0
}

// working reports whether the command runs, or its descendants are within the grace period.
func (w *watcher) working(now time.Duration) bool { return !w.exited || now < w.stopAt }

// abort makes enforce kill everything.
func (w *watcher) abort() {
	w.outcome.Ended = w.outcome.Ended || w.working(Now())
	if w.killed == 0 {
		w.killed = Now()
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
		case pid == w.group:
			w.commandExited(status)
		}
	}
}

func (w *watcher) commandExited(status unix.WaitStatus) {
	w.exited, w.stopAt, w.outcome.Status = true, Now(), status.ExitStatus()
	if status.Signaled() {
		w.outcome.Status, w.outcome.CtrlC = 128+int(status.Signal()), w.hasTTY && status.Signal() == syscall.SIGINT
	}
	// The terminal's signals do not pass the guard, so only the status shows them.
	typed := w.hasTTY && (w.outcome.Status == 128+int(syscall.SIGINT) || w.outcome.Status == 128+int(syscall.SIGQUIT))
	switch {
	case w.outcome.Ended, w.termed:
	case typed, w.stopAt < w.askedUntil:
		w.stopAt += settleTime
	default:
		w.lingerAt, w.stopAt = w.stopAt+lingerTime, w.stopAt+w.policy.GracePeriod
		if w.hasTTY && w.tty.foreground() == w.group { // Ctrl-C must reach the wrapper, which reports what it terminates
			w.hasTTY = false
			w.tty.give(w.wrapper)
		}
	}
}

// stopped undoes Ctrl-Z: the shell would not see the stop, and a stopped command would keep its Lease.
func (w *watcher) stopped(by syscall.Signal) {
	switch {
	case by == syscall.SIGTTIN, by == syscall.SIGTTOU:
		w.wantsTTY = true
	case by == syscall.SIGTSTP, w.hasTTY: // some editors stop themselves with SIGSTOP
		signalGroup(w.group, syscall.SIGCONT)
	}
}

func (w *watcher) offerTerminal() {
	if w.wantsTTY && w.wrapper > 0 && w.tty.foreground() == w.wrapper {
		w.wantsTTY, w.hasTTY = false, true
		w.tty.give(w.group)
		signalGroup(w.group, syscall.SIGCONT)
	}
}

// enforce sends the signals that are due, and returns the time until it must look again.
func (w *watcher) enforce() time.Duration {
	now := Now()
	if w.killed == 0 && (w.started && now >= w.until.Kill || w.exited && now >= w.stopAt+leftoverTime) {
		w.abort()
		w.noteTerminated(0)
	}
	switch {
	case w.killed != 0:
		killChildren(w.group, nil)
		return min(longestSleep, time.Millisecond+(now-w.killed)/4)
	case !w.started:
		return time.Hour
	case !w.exited && now < w.until.Term:
		w.offerTerminal()
		return min(longestSleep, w.until.Term-now)
	case now < w.stopAt && now < w.until.Term:
		w.linger(now)
		return min(longestSleep/10, w.until.Term-now)
	}
	w.outcome.Ended = w.outcome.Ended || w.working(now)
	if !w.straysTermed {
		w.straysTermed = true
		if w.termed { // on the user's request, so its members are reported only if they must be killed
			w.noteTerminated(w.group)
		} else {
			w.noteTerminated(0)
			w.signal(-w.group, syscall.SIGTERM)
		}
		termStrays(w.group)
	}
	return min(longestSleep/10, w.until.Kill-now) // on macOS no signal tells when a grandchild ends
}

// linger tells the wrapper once what it waits for. Descendants do not get the terminal: Ctrl-C would kill them without a report.
func (w *watcher) linger(now time.Duration) {
	if w.lingerAt != 0 && now >= w.lingerAt {
		w.lingerAt = 0
		_ = w.reports.Encode(report{Lingering: w.leftovers(0)}) // fails if the wrapper has gone
	}
}

// noteTerminated adds the running descendants to the outcome, except the members of one process group. After a lost Lease it does
// nothing, so that no signal is delayed.
func (w *watcher) noteTerminated(exceptGroup int) {
	if w.outcome.Ended {
		return
	}
	for _, p := range w.leftovers(exceptGroup) {
		if len(w.outcome.Terminated) < MaxListed && !slices.Contains(w.outcome.Terminated, p) {
			w.outcome.Terminated = append(w.outcome.Terminated, p)
		}
	}
}

func (w *watcher) leftovers(exceptGroup int) []Process {
	if runtime.GOOS != "linux" && exceptGroup != w.group {
		return []Process{{PID: -w.group}}
	}
	return descendants(exceptGroup)
}
