// Package recheck repeats the access checks of what stays open. A check runs on the goroutine of a timer; none exists in between.
package recheck

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"
)

const (
	// The time between two checks is random. The rest of a minute is for a check's timeout, a cached token or review (10 s), and a
	// client that does not read (8 s).
	shortest = 20 * time.Second
	longest  = 35 * time.Second
	timeout  = 5 * time.Second

	// Checks are due at multiples of tick, because waking an idle process costs more than a check.
	tick = 250 * time.Millisecond
)

// Start calls check periodically, until it returns false or stop is called. stop does not wait for a check in progress.
func Start(check func() bool) (stop func()) {
	var (
		mu    sync.Mutex  // guards timer
		timer *time.Timer // nil after stop
	)
	mu.Lock()
	defer mu.Unlock()
	timer = time.AfterFunc(delay(), func() {
		again := check()
		mu.Lock()
		defer mu.Unlock()
		if again && timer != nil {
			timer.Reset(delay())
		}
	})
	return func() {
		mu.Lock()
		defer mu.Unlock()
		if timer != nil {
			timer.Stop()
			timer = nil
		}
	}
}

func delay() time.Duration {
	now := time.Now()
	return now.Add(shortest + rand.N(longest-shortest)).Truncate(tick).Sub(now)
}

type key struct{}

// Context returns the context for one check.
func Context(parent context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithValue(parent, key{}, true), timeout)
}

// Is reports whether ctx is that of a check, for which no client waits.
func Is(ctx context.Context) bool { return ctx.Value(key{}) != nil }
