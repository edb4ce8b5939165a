package contend

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/utils/ptr"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/printable"
)

// Forever is the wait of a contender that never gives up.
const Forever = time.Duration(math.MaxInt64)

// defaultDuration is client-go's, for a Lease that states none.
const defaultDuration = 15 * time.Second

// Hold is an acquired Lease.
type Hold struct {
	Token string        // the resourceVersion of the acquiring write
	Sent  time.Duration // when that write was sent, by Contender.Now
}

// Acquire waits until it holds the Lease. After an error the contender holds nothing, as far as the server could be told.
//
// After wait it gives up with ErrBusy, but only once it has seen a renewal: otherwise one crashed holder would keep out every contender
// that does not wait. It also gives up if the server keeps failing beyond wait, or keeps rejecting the user.
func (c *Contender) Acquire(ctx context.Context, wait time.Duration) (Hold, error) {
	w := waiter{Contender: c, began: c.Now(), wait: wait}
	if err := w.run(ctx); err != nil {
		if w.wrote {
			if err := c.Release(false); err != nil {
				c.Warn("the Lease may have been acquired and could not be released, so others must wait until it expires: %v", err)
			}
		}
		return Hold{}, err
	}
	return Hold{Token: c.lease.ResourceVersion, Sent: c.sent}, nil
}

// waiter is the state of Acquire. leaselock.Lead has the same rules. The package test/e2e/elections runs the same scenarios with both.
type waiter struct {
	*Contender
	began, wait time.Duration

	last    *coordinationv1.Lease
	seen    time.Duration // when last was first seen
	grace   time.Duration // how long after that the holder's work may go on
	renewed bool          // another holder has shown that it lives
	wrote   bool          // a write may have taken effect

	// Other clients keep the mark of a holder that they replace. From staleAt on, that holder's work has stopped, unless it has acquired
	// the Lease again.
	staleMark string
	staleAt   time.Duration

	standby bool   // an attempt has found the Lease held
	silent  string // the holder whose silence has been reported

	failures, refusals int           // in a row
	failing, rejected  time.Duration // since when; rejected starts again after any other failure
	complained         bool
}

func (w *waiter) run(ctx context.Context) error {
	poll := time.NewTimer(period)
	defer poll.Stop()
	var event *coordinationv1.Lease
	for {
		tried := w.Now()
		held, err := w.try(ctx, event)
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case held, errors.Is(err, ErrDone), errors.Is(err, ErrLaterKey), errors.Is(err, ErrBusy):
			return err
		case errors.Is(err, ErrChanged):
			poll.Reset(retryPause)
		case err != nil:
			if w.givesUp(err, tried) {
				return err
			}
			poll.Reset(min(period, time.Duration(w.failures)*retryPause))
		default:
			w.failures, w.refusals, w.standby = 0, 0, true
			w.reportSilence()
			poll.Reset(w.pause())
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case event = <-w.Server.Changes():
		case <-poll.C:
			event = nil
		}
	}
}

// try takes the Lease if it may. It starts from an event of the watch, or reads. An old event does no harm, because the write names it.
func (w *waiter) try(ctx context.Context, current *coordinationv1.Lease) (held bool, err error) {
	if current == nil {
		if current, err = w.read(ctx); err != nil {
			return false, err
		}
	}
	ours := holder(current) == w.Identity // an earlier write took effect, and its answer was lost
	if key := current.Annotations[onceKey]; !ours && w.Once != "" && key >= w.Once {
		if key == w.Once {
			return false, fmt.Errorf("%w with --once %q; to run it again, omit --once", ErrDone, key)
		}
		return false, fmt.Errorf("%w: %q sorts after %q; if the stored key is wrong, remove it with: kubectl -n %s annotate lease %s %s-",
			ErrLaterKey, key, w.Once, printable.ShellWord(current.Namespace), printable.ShellWord(current.Name), onceKey)
	}
	w.observe(current)
	if w.Now() < w.seen+w.grace {
		if w.renewed && w.Now()-w.began >= w.wait && holder(current) != "" {
			return false, fmt.Errorf("%w by %q%s", ErrBusy, holder(current), since(current))
		}
		return false, nil
	}

	next := current.DeepCopy()
	w.stamp(next)
	if !ours {
		next.Spec.AcquireTime = next.Spec.RenewTime
		next.Spec.LeaseTransitions = new(max(0, ptr.Deref(next.Spec.LeaseTransitions, -1)+1))
		w.formerKey = max(w.formerKey, next.Annotations[onceKey]) // an old event has an old key
	}
	w.acquired = ptr.Deref(next.Spec.AcquireTime, *next.Spec.RenewTime)
	if w.Once != "" {
		next.Annotations[onceKey] = w.Once
	}
	// A cancelled write could take effect after the release that follows it.
	err = w.write(context.WithoutCancel(ctx), next)
	w.wrote = w.wrote || !errors.Is(err, ErrChanged) && !refused(err)
	if err == nil && w.Now()-w.sent > requestTimeout { // this process was stopped, so the hold may be over
		return false, ErrChanged
	}
	return err == nil, err
}

// observe starts the count again if current is a new version.
func (w *waiter) observe(current *coordinationv1.Lease) {
	last := w.last
	if last != nil && last.ResourceVersion == current.ResourceVersion {
		return
	}
	w.last, w.seen = current, w.Now()
	mark, former := current.Annotations[markKey], w.grace
	if last != nil && !ptr.Equal(last.Spec.LeaseTransitions, current.Spec.LeaseTransitions) {
		w.staleMark = ""
	}
	stale := mark == w.staleMark && w.seen >= w.staleAt
	switch by := holder(current); {
	case current.ResourceVersion == "": // deleted: the holder before it still gets its time, even if it was never seen
		if last != nil && w.grace == 0 {
			w.grace = w.Duration
		}
	case by == w.Identity, by == "" && (mark == "" || mark == w.Identity || stale):
		w.grace = 0
	case by == "": // cleared, but not by its holder: client-go's late release does that
		w.grace = max(w.grace, w.Duration, storedDuration(current))
	default:
		w.grace = storedDuration(current)
		if mark != by { // with ReleaseOnCancel, client-go works on for up to 22 s of its 15
			w.grace += w.grace / 2
		}
		if mark == by {
			w.staleMark = ""
		} else if mark != w.staleMark {
			w.staleMark, w.staleAt = mark, w.seen+max(former, w.grace)
		}
		if last == nil || holder(last) != by {
			w.Tell("waiting, the holder is %q", by)
		}
		w.renewed = w.renewed || last != nil && (holder(last) != by || !last.Spec.RenewTime.Equal(current.Spec.RenewTime))
	}
}

// reportSilence says once how long the Lease of a holder that has stopped renewing still lasts.
func (w *waiter) reportSilence() {
	silence, by := w.Now()-w.seen, holder(w.last)
	if silence < patience || by == "" || by == w.silent {
		return
	}
	w.silent = by
	left := (w.grace - silence).Round(time.Second)
	if w.Now()-w.began+left > w.wait {
		w.Warn("the holder %q has not renewed for %v; waiting up to %v more for the Lease to expire, beyond --wait", by, silence.Round(time.Second), left)
	} else {
		w.Tell("the holder %q has not renewed for %v; waiting up to %v more for the Lease to expire", by, silence.Round(time.Second), left)
	}
}

// pause returns the time until the next read: at most a period, and less if the Lease expires or the wait ends before that.
func (w *waiter) pause() time.Duration {
	pause := min(period, w.seen+w.grace-w.Now())
	if left := w.wait - (w.Now() - w.began); left > 0 {
		return min(pause, left)
	}
	return pause
}

// givesUp counts the failure of an attempt that began at tried, and reports whether another attempt is of no use.
func (w *waiter) givesUp(err error, tried time.Duration) bool {
	if w.failures++; w.failures == 1 {
		w.failing, w.rejected, w.complained = tried, tried, false
	}
	if refused(err) {
		w.refusals++
	} else {
		w.rejected = w.Now()
	}
	// The first rejection may make a credential plugin fetch a new token. A standby's server may also have moved: its old address can
	// belong to another host until the next lookup has ended.
	rejected := w.refusals > w.Server.Addresses()
	if w.standby {
		rejected = w.Now()-w.rejected >= rejectionTime
	}
	if rejected || w.Now()-w.failing >= patience && w.Now()-w.began >= w.wait {
		return true
	}
	if !w.complained && w.Now()-w.failing >= patience {
		w.complained = true
		w.Warn("%v; trying again", err)
	}
	return false
}

// since returns a clause with the time at which a Lease was acquired, by its holder's clock, or "".
func since(lease *coordinationv1.Lease) string {
	if lease.Spec.AcquireTime == nil {
		return ""
	}
	return " since " + lease.Spec.AcquireTime.UTC().Format(time.RFC3339)
}

func storedDuration(lease *coordinationv1.Lease) time.Duration {
	if seconds := ptr.Deref(lease.Spec.LeaseDurationSeconds, 0); seconds > 0 {
		return time.Duration(seconds) * time.Second
	}
	return defaultDuration
}
