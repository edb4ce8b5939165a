// Package wait waits, but no longer than a context lasts.
package wait

import (
	"context"
	"time"
)

// For waits for d, or until ctx ends, and returns whether ctx goes on.
func For(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
