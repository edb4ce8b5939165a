package leaselock

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"k8s.io/client-go/rest"

	"github.com/leasehold/leasehold/cmd/leasehold/leaselock/internal/lastrun"
)

// ErrLost is returned by [Lead] when the Lease was lost and the work function is not running. Test for it with errors.Is.
var ErrLost = errors.New("lost the Lease")

// ErrStillRunning is returned by [Lead] and [ReleasingLock.Run] when the Lease was lost and the caller's function did not return in time.
// The process must exit, because another replica may become the leader. The error does not match [ErrLost].
var ErrStillRunning = errors.New("the work is still running, so the process must exit")

// ErrBusy is returned by [Lead] when Election.Wait has elapsed and a live holder still had the Lease. Test for it with errors.Is.
var ErrBusy = errors.New("the Lease is still held")

// Term describes one period of leadership.
type Term struct {
	// Token is the fencing token. It is greater than the token of every earlier term, so other systems can reject a former leader's requests.
	Token uint64
	// Identity is the Lease's holderIdentity. It starts with Election.IdentityPrefix or the host name, and is unique to each call of Lead.
	Identity string
	// Held is a context for cleanup that needs the Lease, such as saving state at shutdown. Canceling the context passed to Lead does not cancel
	// Held. Held is canceled when the work function returns, or when the Lease is lost (just before the work function's context is canceled).
	Held context.Context

	_ [0]func() // prevents comparison and unkeyed literals, so that fields can be added
}

// Lead blocks until it acquires the Lease, and then calls work once, in a new goroutine. It renews the Lease until work returns, even after
// ctx is canceled. It then releases the Lease and returns work's error. Failed requests, including 401 and 403, are logged with klog and
// retried. The Timeout and rate limit of config are ignored.
//
// If ctx is done before work starts, Lead returns an error that matches ctx.Err(). To limit the wait, use Election.Wait instead of a deadline
// on ctx: taking over from a crashed holder requires waiting for a full lease duration, and a shorter deadline never allows that.
//
// The context passed to work is canceled when ctx is canceled or the Lease is lost. After a loss, context.Cause matches [ErrLost] (Go 1.20 and
// later), and work must return within a fifth of the lease duration (5 s by default). If work returns in time, Lead returns ErrLost and may be
// called again; work's error is included in the text, but is not wrapped. If work does not return in time, Lead returns [ErrStillRunning]
// and the process must exit. Lead also returns ErrLost if the Lease is lost before work is called.
//
// On release, Lead records the result of work in the Lease. If work failed, a call of Lead that starts within 5 s lets the replicas that were already
// waiting acquire the Lease first. Waiting replicas pause briefly to take turns in the order of their arrival, unless work was stopped by canceling ctx.
//
// Two leaders can still overlap if a process or virtual machine is paused, or if someone deletes the Lease, which Leasehold allows only by force.
// Only fencing with Term.Token protects against that.
func Lead(ctx context.Context, config *rest.Config, election Election, work func(context.Context, Term) error) error {
	if config == nil || work == nil {
		return errors.New("leaselock.Lead: config and work must not be nil")
	}
	c, err := newCandidate(ctx, config, election)
	if err != nil {
		return fmt.Errorf("leaselock.Lead: %w", err)
	}
	defer c.stop()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	c.leaders = newNotifier(c.identity, election.OnNewLeader)
	end := outcome{releaseBy: time.Now().Add(forever)}
	if end.err = c.acquire(ctx, election.Wait); end.err == nil {
		c.leaders.notify(c.identity)
		c.supervise(ctx, work, &end)
	}
	if end.running {
		c.leaders.close(0)
		return end.err
	}
	c.release(end.result, end.releaseBy)
	c.leaders.close(time.Second)
	return end.err
}

// outcome is how a call of Lead ends.
type outcome struct {
	err       error
	result    *lastrun.Run // to record; may be nil
	releaseBy time.Time
	running   bool // the work has not returned
}

// supervise runs work after the election was won. The renewals have their own goroutine, so that not even a blocked log delays a loss.
func (c *candidate) supervise(ctx context.Context, work func(context.Context, Term) error, end *outcome) {
	token, err := strconv.ParseUint(c.lease.ResourceVersion, 10, 64)
	if err != nil {
		end.err = fmt.Errorf("failed to parse the Lease's resourceVersion as a fencing token: %w", err)
		c.leaders.notify("")
		return
	}
	held, endTerm := withCancelCause(c.background)
	defer endTerm(nil)
	working, stopWork := withCancelCause(ctx)
	defer stopWork(nil)
	returned, kept := make(chan error, 1), make(chan struct{})
	go func() {
		defer close(kept)
		c.keep(held)
	}()

	started := c.leads() // or the process was paused
	if started {
		go call(func() error { return work(working, Term{Token: token, Identity: c.identity, Held: held}) }, returned)
	} else {
		returned <- nil
	}
	lost := !started || !c.awaitReturn(returned, kept)
	if !lost {
		endTerm(nil)
		c.leaders.notify("")
		end.err = <-returned
		end.result = c.resultOf(ctx, end.err)
		<-kept
		return
	}

	reason := errTaken
	if !c.leads() {
		reason = fmt.Errorf("no renewal succeeded for %v", c.cancelAfter)
	}
	end.err, end.releaseBy = fmt.Errorf("%w %s: %v", ErrLost, c.key, reason), time.Now().Add(c.left()+c.stopTimeout)
	endTerm(end.err)
	stopWork(end.err)
	c.leaders.notify("")
	select {
	case err := <-returned:
		if err != nil && !errors.Is(err, context.Canceled) && !errors.Is(err, ErrLost) {
			end.err = fmt.Errorf("%w; the work function returned: %v", end.err, err)
		}
		if started {
			end.result = c.newRun(statusLost)
		}
		<-kept
	case <-time.After(c.stopTimeout):
		end.err, end.running = fmt.Errorf("%v; %v later, %w", end.err, c.stopTimeout, ErrStillRunning), true
	}
}

// awaitReturn reports whether the work has returned before the Lease was lost. It leaves the work's error in returned.
func (c *candidate) awaitReturn(returned chan error, taken <-chan struct{}) bool {
	for c.leads() {
		select {
		case err := <-returned:
			returned <- err
			return c.leads()
		case <-taken:
			return false
		case <-time.After(shorter(c.left(), resumeCheck)):
		}
	}
	return false
}

// call sends the error of work, unless it panics: its other goroutines may still be working then, so the Lease must not be released.
func call(work func() error, returned chan<- error) {
	err := errors.New("the work function called runtime.Goexit") // as t.Fatal does
	defer func() {
		if cause := recover(); cause != nil {
			panic(cause)
		}
		returned <- err
	}()
	err = work()
}

// detached has the values of a context, but is never canceled. Go 1.21 calls this context.WithoutCancel.
type detached struct{ context.Context }

func (detached) Deadline() (deadline time.Time, ok bool) { return }
func (detached) Done() <-chan struct{}                   { return nil }
func (detached) Err() error                              { return nil }
