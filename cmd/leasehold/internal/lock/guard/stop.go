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
func (w *watcher) awaitLateStop(signals <-chan os.Signal, orders <-chan order) {
	// This is the main thread, so a signal that was sent before the exit has been handled. Stop waits until it is in its channels.
	flush := make(chan os.Signal, 1)
	signal.Notify(flush, syscall.SIGTERM)
	signal.Stop(flush)
	for len(signals) > 0 {
		w.noteStop(<-signals, 0)
	}
	for timeout := time.After(w.exitedAt + settleTime - Now()); !w.outcome.Stopped && Stops(syscall.Signal(w.outcome.Status-128)); {
		select {
		case s := <-signals:
			w.noteStop(s, 0)
		case o, open := <-orders:
			if !open {
				return
			}
			w.noteStop(o.Signal, 0)
		case <-timeout:
			return
		}
	}
}
