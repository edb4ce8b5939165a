//go:build !linux

package guard

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// Now reads a clock that all processes share. On macOS it also counts while the machine sleeps.
func Now() time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &now) // fails only for an unknown clock
	return time.Duration(now.Nano())
}

func executable() (string, error) { return os.Executable() }

// macOS lacks what follows. The command's process group and the guard's own deadlines remain.

func adoptOrphans() error { return nil }

func newDeathTimer() (func(time.Duration) error, error) {
	return func(time.Duration) error { return nil }, nil
}

func killOnExit(int) (func(), error) { return func() {}, nil }

func dropProgramPages() {}

func childrenOf(int) []int { return nil }

func statusOf(int) (status, bool) { return status{}, false }

func systemSignals() []os.Signal { return nil }
