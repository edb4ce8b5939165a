package leaselock

import (
	"context"
	"errors"
	"fmt"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/leasehold/leasehold/cmd/leasehold/leaselock/internal/election"
)

const (
	// A standby without a watch reads the Lease as often as client-go does.
	pollPeriod  = 2 * time.Second
	pollJitter  = 1.2
	longestPoll = 4400 * time.Millisecond

	// outagePatience is the least time for which a limited wait tries a failing server. It covers a change of the Raft leader.
	outagePatience = 5 * time.Second
	forever        = election.Forever
)

// waiter is the state of acquire.
type waiter struct {
	*candidate
	began time.Time
}

// acquire waits until the candidate holds the Lease. limit is Election.Wait.
func (c *candidate) acquire(ctx context.Context, limit time.Duration) error {
	if limit == 0 || limit > forever {
		limit = forever
	}
	c.rules = election.Waiter{Identity: c.identity, Duration: c.duration, Limit: limit, Finished: isFinished, YieldsToPollers: true}
	w := &waiter{candidate: c, began: time.Now()}
	c.logger.Info("Attempting to acquire leader lease...")
	var event *coordinationv1.Lease
	for ctx.Err() == nil {
		tried := time.Now()
		held, err := w.try(ctx, event)
		if !held && w.rules.Last() != nil {
			c.leaders.notify(w.rules.Rival())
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
			if isRefusal(err) || w.rules.Rival() != "" { // an earlier attempt would not lead sooner
				longest = pollPeriod
			}
			pause = c.failed(err, tried, longest)
			left := longer(limit-w.elapsed(), outagePatience-time.Since(c.failingSince))
			if left <= 0 {
				return fmt.Errorf("acquire the Lease %s: %w", c.key, err)
			}
			pause = election.RetryPause(pause, askedPause(err), left)
		default:
			c.failures, pause = 0, w.pause(event != nil)
		}
		yielding := err == nil && w.elapsed() < w.rules.TurnAt()
		if event = c.next(ctx, time.Now().Add(pause)); event == nil && yielding && w.elapsed() >= w.rules.TurnAt() {
			event = w.rules.Last() // a read would cost a distant waiter its turn
		}
	}
	return w.interrupted(ctx.Err())
}

func (w *waiter) elapsed() time.Duration { return time.Since(w.began) }

// try takes the Lease if it may. It starts from an event of the watch, or reads. An old event does no harm, because the write names it.
func (w *waiter) try(ctx context.Context, current *coordinationv1.Lease) (held bool, err error) {
	if current == nil {
		if current, err = w.read(ctx, w.timeout); err != nil {
			return false, err
		}
	}
	defer w.startWatch()
	w.observe(current)
	if holder := w.rules.GivesUp(w.elapsed()); holder != "" {
		return false, fmt.Errorf("%s: %w by %q", w.key, ErrBusy, holder)
	}
	if w.elapsed() < w.rules.FreeAt() {
		return false, nil
	}
	// A canceled write could take effect after the release that follows it.
	err = w.write(w.background, w.rules.Acquire(w.elapsed(), time.Now()))
	w.wrote = w.wrote || !errors.Is(err, errChanged)
	return err == nil, err
}

// observe passes a version to the rules, and logs what follows from it.
func (w *waiter) observe(current *coordinationv1.Lease) {
	switch change := w.rules.Observe(current, w.elapsed(), time.Now()); {
	case change.NewRival && w.rules.NeverExpires():
		w.logger.Info("The Lease has no duration, so it stays held until its holder is cleared", "holder", w.rules.Rival())
	case change.Displaced > 0 && w.rules.Rival() == "":
		w.logger.Info("The Lease was deleted or replaced; waiting for its former holder to stop", "wait", change.Displaced.Round(time.Second))
	case change.Pause > election.LongestPause:
		w.logger.Info("The previous leader's work failed; letting other standbys acquire the Lease first", "wait", change.Pause.Round(retryPause))
	}
}

// pause returns the time until the next read. While a watch delivers the renewals, there is none.
func (w *waiter) pause(watching bool) time.Duration {
	pause := longestPoll
	if !watching {
		pause = wait.Jitter(pollPeriod, pollJitter)
	}
	if left := w.rules.Limit - w.elapsed(); left > 0 {
		pause = shorter(pause, left)
	}
	return shorter(pause, w.rules.FreeAt()-w.elapsed())
}

// interrupted explains a deadline that is too short to outlast a dead holder. Every later call would fail in the same way.
func (w *waiter) interrupted(err error) error {
	silence := w.elapsed() - w.rules.SeenAt()
	if !errors.Is(err, context.DeadlineExceeded) || w.rules.Rival() == "" || w.rules.NeverExpires() || w.failures > 0 || silence < longestPoll {
		return err
	}
	return fmt.Errorf("%w: the holder %q of the Lease %s has not renewed for %v, but a takeover requires waiting %v. Use Election.Wait instead of a context deadline, so that the call waits for an abandoned Lease to expire",
		err, w.rules.Rival(), w.key, silence.Round(time.Second), (w.rules.FreeAt() - w.rules.SeenAt()).Round(retryPause))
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
