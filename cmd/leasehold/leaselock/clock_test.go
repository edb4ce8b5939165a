//go:build go1.25

package leaselock

import (
	"testing"
	"time"
)

// Resume makes it look as if the host had just been suspended for d: now jumps ahead, and timers do not. The test must not be parallel.
func Resume(t *testing.T, d time.Duration) {
	suspend.mu.Lock()
	defer suspend.mu.Unlock()
	read, total := suspend.read, suspend.total
	suspend.read = func() time.Duration { return total + d }
	t.Cleanup(func() {
		suspend.mu.Lock()
		defer suspend.mu.Unlock()
		suspend.read, suspend.total = read, total
	})
}
