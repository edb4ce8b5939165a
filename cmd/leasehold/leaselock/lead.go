package leaselock

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"k8s.io/client-go/rest"
)

// ErrLost means that [Lead] lost the Lease, and that its function is not running. Test for it with errors.Is.
var ErrLost = errors.New("lost the Lease")

// ErrStillRunning means that [Lead] or [ReleasingLock.Run] lost the Lease, and that its function did not return in time. The process must
// exit. Such an error does not match [ErrLost].
var ErrStillRunning = errors.New("the work is still running, so the process must exit")

// ErrBusy means that Election.Wait has passed, and that another holder has renewed the Lease meanwhile. Test for it with errors.Is.
var ErrBusy = errors.New("the Lease is still held")

// Term describes one period of leadership.
type Term struct {
	// Token is the fencing token. It is higher than that of every earlier leader.
	Token uint64
	// Identity is the Lease's holderIdentity. It begins with Election.IdentityPrefix or the host name, and is unique to the call of Lead.
	Identity string
	// Held is canceled when the Lease is lost and when the work has returned, but not by a shutdown. Use it for the last steps of the work,
	// such as saving its state. At a loss, it is canceled before the context of the work.
	Held context.Context

	_ [0]func() // fields of any type may be added
}

// Lead waits until it holds a Lease, and then calls work once, in another goroutine. It renews the Lease until work returns, even after
// ctx is canceled. Then it releases the Lease and returns work's error. If ctx ends before work starts, it returns ctx.Err(), wrapped
// if the deadline passed beside a holder that had stopped renewing. It logs failed requests with klog and retries them, even after 401 or
// 403. It ignores the Timeout and the rate limit of config.
//
// The context of work is canceled with ctx, and when the Lease is lost. From Go 1.20 on, the context.Cause of a loss matches [ErrLost].
// After a loss, work has a fifth of the lease duration to return, by default 5 s, during which the Lease does not expire. Lead then returns
// ErrLost, with only the text of work's error, and may be called again. If work takes longer, Lead returns [ErrStillRunning] without
// waiting for it. Lead can also return ErrLost before work starts.
//
// The release records in the Lease whether work failed or was stopped. For 5 s after a failure, a new call leaves the Lease to the standbys.
// Unless work was stopped, standbys take the Lease in roughly the order of their arrival, for which they pause briefly.
//
// Two leaders can still overlap if one is paused, or if someone deletes or overwrites the Lease. Only Term.Token protects against that.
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
	result    *run // to record; may be nil
	releaseBy time.Time
	running   bool // the work has not returned
}

// supervise runs work after the election was won. The renewals have their own goroutine, so that not even a blocked log delays a loss.
func (c *candidate) supervise(ctx context.Context, work func(context.Context, Term) error, end *outcome) {
	token, err := strconv.ParseUint(c.lease.ResourceVersion, 10, 64)
	if err != nil {
		end.err = fmt.Errorf("the resourceVersion is not a fencing token: %w", err)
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
	end.err, end.releaseBy = fmt.Errorf("%w %s: %v", ErrLost, c.key, reason), c.deadline().Add(c.stopTimeout)
	endTerm(end.err)
	stopWork(end.err)
	c.leaders.notify("")
	select {
	case err := <-returned:
		if err != nil && !errors.Is(err, context.Canceled) && !errors.Is(err, ErrLost) {
			end.err = fmt.Errorf("%w; the work returned: %v", end.err, err)
		}
		if started {
			end.result = c.newRun(statusLost)
		}
		<-kept
	case <-time.After(c.stopTimeout):
		end.err, end.running = fmt.Errorf("%v, and after %v %w", end.err, c.stopTimeout, ErrStillRunning), true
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
		case <-time.After(time.Until(c.deadline())):
		}
	}
	return false
}

// call sends the error of work, unless it panics: its other goroutines may still be working then, so the Lease must not be released.
func call(work func() error, returned chan<- error) {
	err := errors.New("the work called runtime.Goexit") // as t.Fatal does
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
