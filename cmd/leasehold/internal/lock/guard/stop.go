package guard

import (
	"os"
	"os/signal"
	"syscall"
	"time"
)

// noteStop decides Outcome.Stopped. A command that exits before until has obeyed the signal s. SIGABRT reports a failure: it comes from
// systemd's watchdog.
func (w *watcher) noteStop(s os.Signal, until time.Duration) {
	switch {
	case !Stops(s):
	case s == syscall.SIGABRT:
		w.stoppedUntil = 0
	case !w.exited:
		w.stoppedUntil = max(w.stoppedUntil, until)
	case Now() < w.exitedAt+repeatTime: // the same request has reached the command first
		w.outcome.Stopped = true
	}
}

// awaitLateStop looks for a request that went to all processes at once, and made the command exit before the guard has seen it. It
// delays the release only if the exit status is that of a stop signal, and then by at most settleTime.
func (w *watcher) awaitLateStop(signals <-chan os.Signal) {
	for _, s := range Pending(signals) {
		w.noteStop(s, 0)
	}
	if !w.outcome.Stopped && Stops(syscall.Signal(w.outcome.Status-128)) {
		select {
		case s := <-signals:
			w.noteStop(s, 0)
		case <-time.After(w.exitedAt + settleTime - Now()):
		}
	}
}

// Pending returns the signals that this process has caught for c, including those that Go's runtime has not yet put into it.
func Pending(c <-chan os.Signal) (caught []os.Signal) {
	flush := make(chan os.Signal, 1)
	signal.Notify(flush, syscall.SIGTERM)
	signal.Stop(flush) // waits for the deliveries to all channels
	for len(c) > 0 {
		caught = append(caught, <-c)
	}
	return caught
}
