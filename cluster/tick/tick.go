// Package tick times periodic background work so that it shares wake-ups. Waking an idle Go process costs far more CPU time than most of that work.
//
// Ticks are at the multiples of a period, so all tasks with periods such as 250 ms, 1 s and 2 s run together at the whole seconds. The wait for a
// tick is at most the period, but can be arbitrarily short: do not use it for a timeout or a backoff. Setting the clock only shifts the ticks.
package tick

import (
	"context"
	"time"
)

// Next returns a channel that receives the time at the next multiple of period.
func Next(period time.Duration) <-chan time.Time {
	now := time.Now()
	return time.After(now.Truncate(period).Add(period).Sub(now))
}

// Wait returns at the next multiple of period, or when ctx is done.
func Wait(ctx context.Context, period time.Duration) {
	select {
	case <-Next(period):
	case <-ctx.Done():
	}
}
