package leaselock

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/util/wait"
)

const (
	// A standby without a watch reads the Lease as often as client-go does.
	pollPeriod  = 2 * time.Second
	pollJitter  = 1.2
	longestPoll = 4400 * time.Millisecond

	// The pauses of turnPause. turnStep is above the differences between round trips within a region, distantFirst above those between
	// continents, and pollersFirst above longestPoll.
	turnStep     = 50 * time.Millisecond
	distantFirst = 300 * time.Millisecond
	pollersFirst = 5 * time.Second

	// outagePatience is the least time for which a limited wait tries a failing server. It covers a change of the Raft leader.
	outagePatience = 5 * time.Second
	// unstatedDuration is client-go's default, for a Lease that states no duration.
	unstatedDuration = 15 * time.Second
	forever          = 100 * 365 * 24 * time.Hour
)

// waiter is the state of acquire. Its rules are those of leasehold lock. The package test/e2e/elections runs the same scenarios with both.
type waiter struct {
	*candidate
	giveUpAt time.Time

	last    *coordinationv1.Lease
	seen    time.Time     // when last was first seen
	grace   time.Duration // how long after that the holder's work may go on
	renewed bool          // another holder has shown that it is alive
	turnAt  time.Time     // until when others come first

	restarted        bool      // the wait began after failed work, which may have been this replica's
	overwrittenUntil time.Time // until when a holder may work whose Lease was deleted or overwritten

	// Other clients keep the mark of a holder that they replace. From staleAt on, that holder's work has stopped, unless it has acquired
	// the Lease again.
	staleMark string
	staleAt   time.Time
}

// acquire waits until the candidate holds the Lease. limit is Election.Wait.
func (c *candidate) acquire(ctx context.Context, limit time.Duration) error {
	if limit == 0 || limit > forever {
		limit = forever
	}
	w := &waiter{candidate: c, giveUpAt: time.Now().Add(limit)}
	c.logger.Info("Attempting to acquire leader lease...")
	var event *coordinationv1.Lease
	for ctx.Err() == nil {
		tried := time.Now()
		held, err := w.try(ctx, event)
		if !held && w.last != nil {
			c.leaders.notify(w.rival())
		}
		var pause time.Duration
		switch {
		case ctx.Err() != nil:
		case held, errors.Is(err, ErrBusy):
			c.failures = 0
			return err
		case errors.Is(err, errChanged):
			pause = retryPause
		case err != nil:
			longest := pollPeriod / 3
			if isRefusal(err) || w.last != nil && w.rival() != "" { // an earlier attempt would not lead sooner
				longest = pollPeriod
			}
			pause = c.failed(err, tried, longest)
			if time.Since(c.failingSince) >= outagePatience && !time.Now().Before(w.giveUpAt) {
				return fmt.Errorf("acquire the Lease %s: %w", c.key, err)
			}
		default:
			c.failures, pause = 0, w.pause(event != nil)
		}
		yielding := err == nil && time.Now().Before(w.turnAt)
		if event = c.next(ctx, time.Now().Add(pause)); event == nil && yielding && !time.Now().Before(w.turnAt) {
			event = w.last // a read would cost a distant waiter its turn
		}
	}
	return w.interrupted(ctx.Err())
}

// try takes the Lease if it may. It starts from an event of the watch, or reads. An old event does no harm, because the write names it.
func (w *waiter) try(ctx context.Context, current *coordinationv1.Lease) (held bool, err error) {
	if current == nil {
		if current, err = w.read(ctx); err != nil {
			return false, err
		}
	}
	defer w.startWatch()
	w.observe(current)
	if now := time.Now(); now.Before(w.freeAt()) {
		if w.renewed && !now.Before(w.giveUpAt) && w.rival() != "" {
			return false, fmt.Errorf("%s: %w by %q", w.key, ErrBusy, w.rival())
		}
		return false, nil
	}

	next := current.DeepCopy()
	w.stamp(next)
	if holder(current) != w.identity { // or an earlier write took effect, and its response was lost
		count := transitions(current) + 1
		if count < 0 {
			count = 0
		}
		next.Spec.AcquireTime, next.Spec.LeaseTransitions = next.Spec.RenewTime, &count
	}
	w.acquired = next.Spec.AcquireTime
	err = w.write(w.background, next) // a canceled write could take effect after the release that follows it
	w.wrote = w.wrote || !errors.Is(err, errChanged)
	return err == nil, err
}

// observe starts the count again if current is a new version.
func (w *waiter) observe(current *coordinationv1.Lease) {
	last := w.last
	if last != nil && last.ResourceVersion == current.ResourceVersion {
		return
	}
	w.last, w.seen = current, time.Now()
	by, mark, former := holder(current), current.Annotations[markKey], w.grace
	switch {
	case last == nil && by != "":
		w.waited = 1
	case last != nil && transitions(last) != transitions(current):
		w.staleMark = ""
		if transitions(last) < transitions(current) {
			w.waited += int64(transitions(current)) - int64(transitions(last))
		}
	}
	if last == nil || holder(last) != by || transitions(last) != transitions(current) { // so that edits cannot prolong the pause
		w.turnAt = w.seen.Add(w.turnPause(current, last == nil))
	}
	if last != nil && overwrites(last, current) {
		if former == 0 { // a holder may have come unseen
			former = w.duration
		}
		if w.overwrittenUntil = w.seen.Add(former); by == "" {
			w.logger.Info("The Lease was deleted or replaced; waiting for its former holder to stop", "wait", former.Round(time.Second))
		}
	}
	stale := mark == w.staleMark && !w.seen.Before(w.staleAt)
	switch {
	case w.isOwn(by), by == "" && (mark == "" || w.isOwn(mark) || stale):
		w.grace = 0
	case by == "": // cleared, but not by its holder: client-go's late release does that
		w.grace = longer(w.grace, longer(w.duration, storedDuration(current)))
	default:
		w.grace = storedDuration(current)
		if mark != by { // with ReleaseOnCancel, client-go works on for up to 22 s of its 15
			w.grace += w.grace / 2
		}
		if mark == by {
			w.staleMark = ""
		} else if mark != w.staleMark {
			w.staleMark, w.staleAt = mark, w.seen.Add(longer(former, w.grace))
		}
		w.renewed = w.renewed || last != nil && (holder(last) != by || !last.Spec.RenewTime.Equal(current.Spec.RenewTime))
	}
	w.grace = longer(w.grace, w.overwrittenUntil.Sub(w.seen))
}

// overwrites reports whether current was not written by an election that continues from last.
func overwrites(last, current *coordinationv1.Lease) bool {
	was, by, wasMark, mark := holder(last), holder(current), last.Annotations[markKey], current.Annotations[markKey]
	switch {
	case last.ResourceVersion == "", was != "" && was == by && wasMark == mark:
		return false
	case current.ResourceVersion == "", current.UID != last.UID, transitions(current) < transitions(last):
		return true
	case was == "":
		return false
	case wasMark == was && last.Spec.AcquireTime != nil && current.Spec.AcquireTime == nil: // its own release would keep that
		return true
	}
	return by != "" && (transitions(current) == transitions(last) || mark == was) // a placeholder, or a takeover without a release
}

// turnPause returns how long a released Lease is left to those that have waited for more terms. The wait of its last holder stands for the
// length of the queue. See docs/decisions/0030-waiters-take-turns.md.
func (w *waiter) turnPause(current *coordinationv1.Lease, first bool) (pause time.Duration) {
	last, term := lastRun(current), transitions(current)
	if first {
		w.restarted = last.failed()
	}
	if holder(current) != "" || last == nil || !last.Started.Equal(current.Spec.AcquireTime) || last.Stopped || last.Waited < w.waited {
		return 0
	}
	switch {
	case last.failed() && w.restarted && (first || oneIn(8, term)):
		pause = pollersFirst
	case last.Waited > 0 && oneIn(8, term), oneIn(32, term):
		pause = distantFirst
	case last.Waited > 0:
		pause = turnStep
	}
	pause += turnStep * time.Duration(math.Min(float64(last.Waited-w.waited), 10))
	if first { // the wall clock of another host can only make this less fair
		pause -= longer(time.Since(last.Finished.Time), 0)
	}
	if pause > time.Second {
		w.logger.Info("The previous leader's work failed; letting other standbys acquire the Lease first", "wait", pause.Round(retryPause))
	}
	return pause
}

// oneIn selects one term in n, the same for all waiters. Multiples of the golden ratio leave no long gaps, and unlike a remainder, they
// cannot coincide with a cycle of contenders.
func oneIn(n uint32, term int32) bool {
	return uint32(term)*0x9e3779b9 > math.MaxUint32-math.MaxUint32/n
}

// freeAt returns when the waiter may take the Lease, unless it changes.
func (w *waiter) freeAt() time.Time { return w.seen.Add(longer(w.grace, w.turnAt.Sub(w.seen))) }

// rival returns the holder that was last seen, unless it is this process's own and does not work.
func (w *waiter) rival() string {
	if w.isOwn(holder(w.last)) {
		return ""
	}
	return holder(w.last)
}

// pause returns the time until the next read. While a watch delivers the renewals, there is none.
func (w *waiter) pause(watching bool) time.Duration {
	pause := longestPoll
	if !watching {
		pause = wait.Jitter(pollPeriod, pollJitter)
	}
	if left := time.Until(w.giveUpAt); left > 0 {
		pause = shorter(pause, left)
	}
	return shorter(pause, time.Until(w.freeAt()))
}

// interrupted explains a deadline that is too short to outlast a dead holder. Every later call would fail in the same way.
func (w *waiter) interrupted(err error) error {
	silence := time.Since(w.seen)
	if !errors.Is(err, context.DeadlineExceeded) || w.last == nil || w.rival() == "" || w.failures > 0 || silence < longestPoll {
		return err
	}
	return fmt.Errorf("%w: the holder %q of the Lease %s has not renewed for %v, but a takeover requires waiting %v. Use Election.Wait instead of a context deadline, so that the call waits for an abandoned Lease to expire",
		err, w.rival(), w.key, silence.Round(time.Second), w.grace)
}

// transitions returns -1 for a Lease that nobody has acquired.
func transitions(lease *coordinationv1.Lease) int32 {
	if lease.Spec.LeaseTransitions == nil {
		return -1
	}
	return *lease.Spec.LeaseTransitions
}

func storedDuration(lease *coordinationv1.Lease) time.Duration {
	if seconds := lease.Spec.LeaseDurationSeconds; seconds != nil && *seconds > 0 {
		return time.Duration(*seconds) * time.Second
	}
	return unstatedDuration
}

func shorter(a, b time.Duration) time.Duration {
	if a < b {
		return a
	}
	return b
}

func longer(a, b time.Duration) time.Duration {
	if a > b {
		return a
	}
	return b
}
