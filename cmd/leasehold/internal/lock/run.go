package lock

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"github.com/go-logr/logr"
	"github.com/google/uuid"
	"k8s.io/klog/v2"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/dial"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/lock/contend"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/lock/guard"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/printable"
	"github.com/leasehold/leasehold/cmd/leasehold/kubeconfig"
)

const (
	statusBusy = 75  // EX_TEMPFAIL of sysexits.h
	statusLost = 124 // as in timeout(1)
)

// exitPause follows a release. The end of wrapper and guard takes some milliseconds of processor time, which a successor or a node on
// the same host needs first.
const exitPause = 10 * time.Millisecond

// exit is an exit status about which all has been said.
type exit int

func (e exit) Error() string { return "exit status " + strconv.Itoa(int(e)) }

// ExitStatus returns the exit status for the result of Command. It prints an error that has not been told yet.
func ExitStatus(err error) int {
	if err == nil {
		return 0
	}
	if status, ok := errors.AsType[exit](err); ok {
		return int(status)
	}
	fmt.Fprintln(os.Stderr, "leasehold:", printable.Line(err.Error()))
	return guard.StatusOf(err)
}

// deadlines returns those that follow from an acknowledged write, counted from its sending. With 15 s they are 10, 12 and 13 s. client-go
// compares whole seconds, so it may take over after 14.
func deadlines(sent, duration time.Duration) guard.Deadlines {
	return guard.Deadlines{Term: sent + duration*10/15, Kill: sent + duration*12/15, Kernel: sent + duration*13/15}
}

// wrapper is one run of the command lock.
type wrapper struct {
	options
	messages  io.Writer
	signals   chan os.Signal
	guard     *guard.Guard
	contexts  []kubeconfig.Context
	contender *contend.Contender
	told      bool // tell has been called
	// A SIGINT has reached this process, or from the terminal the command alone.
	interrupted, ctrlC bool
}

func (o options) run(contexts []kubeconfig.Context, messages io.Writer) error {
	klog.SetLogger(logr.Discard()) // standard error is the command's
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	host, err := os.Hostname()
	if err != nil {
		return err
	}
	server, err := contend.Connect(contexts, o.namespace, o.name)
	if err != nil {
		return err
	}
	defer server.Close()
	w := &wrapper{options: o, messages: messages, contexts: contexts, signals: make(chan os.Signal, 16)}
	w.contender = &contend.Contender{
		Server: server, Identity: host + "_" + uuid.NewString(), Duration: o.duration, Once: o.once, Now: guard.Now, Tell: w.tell,
	}
	guard.Notify(w.signals)
	if w.guard, err = guard.Start(o.command); err != nil { // before the wait, so that it does not delay the hand-over
		return err
	}
	err = w.run()
	w.guard.Close()
	if err == exit(128+syscall.SIGINT) && (w.interrupted || w.ctrlC) {
		guard.EndByInterrupt(!w.interrupted)
	}
	return err
}

func (w *wrapper) run() error {
	hold, err := w.acquire()
	switch _, said := errors.AsType[exit](err); {
	case err == nil:
		return w.hold(hold)
	case said:
		return err
	case errors.Is(err, contend.ErrDone):
		w.tell("skipped, %v", err)
		return nil
	case errors.Is(err, contend.ErrBusy):
		w.tell("gave up, %v", err)
		return exit(statusBusy)
	}
	w.warn("%v", err)
	return exit(guard.StatusFailed)
}

// acquire waits for the Lease. A signal ends the wait, and so does the end of the guard.
func (w *wrapper) acquire() (contend.Hold, error) {
	ctx, cancel := context.WithCancel(context.Background())
	interrupted := make(chan error, 1)
	go func() {
		defer cancel()
		select {
		case s := <-w.signals:
			w.interrupted = s == syscall.SIGINT
			interrupted <- exit(128 + s.(syscall.Signal))
		case <-w.guard.Done():
			interrupted <- errors.New("the guard or its child ended before the command started")
		case <-ctx.Done():
			interrupted <- nil
		}
	}()
	dial.ResolveAll(ctx, w.contexts)
	hold, err := w.contender.Acquire(ctx, w.wait)
	cancel()
	if cause := <-interrupted; cause != nil {
		if err == nil {
			w.release(false)
		}
		return contend.Hold{}, cause
	}
	return hold, err
}

// hold runs the command, and renews the Lease until its last descendant has ended. It prints nothing meanwhile: a full pipe would block it.
func (w *wrapper) hold(hold contend.Hold) error {
	if w.told {
		w.tell("acquired")
	}
	w.guard.Run(deadlines(hold.Sent, w.duration), "LEASE_TOKEN="+hold.Token)
	running, stop := context.WithCancel(context.Background())
	go func() {
		defer stop()
		for {
			select {
			case s := <-w.signals:
				w.interrupted = w.interrupted || s == syscall.SIGINT
				w.guard.Signal(s.(syscall.Signal))
			case <-w.guard.Done():
				return
			}
		}
	}()
	failure := w.contender.Keep(running, func(sent time.Duration) { w.guard.Extend(deadlines(sent, w.duration)) })
	if errors.Is(failure, contend.ErrTaken) {
		w.guard.Kill()
	}
	<-running.Done()

	outcome := w.guard.Outcome()
	w.ctrlC = outcome.CtrlC
	if len(outcome.Survivors) == 0 {
		defer w.release(!outcome.NeverRan)
	} else {
		w.warn("cannot kill the processes %v; they run on without the lease", outcome.Survivors)
	}
	switch {
	case !outcome.Ended:
		return exit(outcome.Status)
	case failure != nil:
		w.warn("lost, and the command was ended: %v", failure)
	default:
		w.warn("lost, and the command was ended: this process or its guard was stopped or killed")
	}
	return exit(statusLost)
}

func (w *wrapper) release(started bool) {
	if err := w.contender.Release(started); err != nil {
		w.warn("not released, so it will expire: %v", err)
	}
	time.Sleep(exitPause)
}

// tell prints what is no failure.
func (w *wrapper) tell(format string, args ...any) {
	if w.told = true; !w.quiet {
		w.warn(format, args...)
	}
}

func (w *wrapper) warn(format string, args ...any) {
	fmt.Fprintf(w.messages, "leasehold: lease %s/%s: %s\n", w.namespace, w.name, printable.Line(fmt.Sprintf(format, args...)))
}
