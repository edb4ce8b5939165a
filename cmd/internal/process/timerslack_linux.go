package process

import (
	"os"
	"os/exec"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// How much later than asked the kernel may wake a thread.
const (
	kernelSlack = 50 * time.Microsecond
	nodeSlack   = time.Millisecond
)

// RelaxTimers executes the program again, in the same process, with a timer slack of 1 ms. After each wake-up Go's
// monitor thread polls every 20 µs, which is a fifth of the CPU time of a lone renewal. A thread can set only its own
// slack, and the monitor exists before the program runs; it inherits the slack through exec.
//
// Call RelaxTimers on the main thread, before anything else. It returns if the slack is not the kernel's default, as in
// the second run or with systemd's TimerSlackNSec, or if a step fails.
func RelaxTimers() {
	program, err := os.Executable()
	if err != nil || timerSlack() != kernelSlack {
		return
	}
	if unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(nodeSlack), 0, 0, 0) == nil && timerSlack() == nodeSlack {
		_ = syscall.Exec(asCalled(program), os.Args, os.Environ())
	}
}

// asCalled returns the path by which program was started, which may be a link. The kernel names the process after it.
func asCalled(program string) string {
	called, _ := exec.LookPath(os.Args[0])
	a, errA := os.Stat(called)
	b, errB := os.Stat(program)
	if errA == nil && errB == nil && os.SameFile(a, b) {
		return called
	}
	return program
}

func timerSlack() time.Duration {
	slack, _ := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	return time.Duration(slack)
}
