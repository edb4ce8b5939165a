//go:build !linux && !darwin

package leaselock

import "time"

// readSuspended has nothing to add on Windows, where Go's own clock counts a suspend.
func readSuspended() time.Duration { return 0 }
