package wait

import (
	"context"
	"time"
)

// Poll calls done at once and then after each pause, until it returns true. Poll returns false if timeout passes or ctx ends before that.
func Poll(ctx context.Context, pause, timeout time.Duration, done func() bool) bool {
	for deadline := time.Now().Add(timeout); !done(); {
		if time.Now().After(deadline) || !For(ctx, pause) {
			return false
		}
	}
	return true
}
