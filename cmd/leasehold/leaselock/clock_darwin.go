package leaselock

import (
	"time"

	"golang.org/x/sys/unix"
)

// readSuspended compares two clocks that differ only in whether they count a suspend. The order of the calls keeps the result from being too high.
func readSuspended() time.Duration {
	var counting, stopping unix.Timespec
	if unix.ClockGettime(unix.CLOCK_MONOTONIC_RAW, &counting) != nil || unix.ClockGettime(unix.CLOCK_UPTIME_RAW, &stopping) != nil {
		return 0
	}
	return time.Duration(counting.Nano() - stopping.Nano())
}
