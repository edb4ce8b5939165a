package leaselock

import (
	"sync"
	"time"
)

const (
	// resumeCheck is the longest wait for a deadline. Go's timers stop while the host is suspended, so they would be late after a resume.
	resumeCheck = 250 * time.Millisecond
	// shortestSuspend is above the error of readSuspended.
	shortestSuspend = 100 * time.Millisecond
)

// suspend is the time for which the host has been suspended since it booted. It is global, as the clocks are.
var suspend = struct {
	read func() time.Duration // may be too low, but never too high

	mu    sync.Mutex    // guards total, and read against tests
	total time.Duration // never decreases
}{read: readSuspended}

// now reads a clock that also counts while the host is suspended, as the standbys on other hosts do. Compare its results only with each other.
func now() time.Time {
	suspend.mu.Lock()
	defer suspend.mu.Unlock()
	if total := suspend.read(); total > suspend.total+shortestSuspend {
		suspend.total = total
	}
	return time.Now().Add(suspend.total)
}
