package process

import (
	"context"
	"os"
	"runtime"
	"syscall"
	"time"
	"unsafe"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sys/unix"
)

// Only the main thread has the parent-death signal, and only initialization is sure to run on it.
var startedAt, parentDeath = time.Now(), parentDeathSignal()

// Restart executes the program again in the same process, at most once a second. For files, locks and connections that equals a crash
// and a start. It returns if ctx has ended, if that fails, or under systemd, whose watchdog would not know of the new start.
func Restart(ctx context.Context, reason error, logger hclog.Logger) {
	if os.Getenv("NOTIFY_SOCKET") != "" {
		return
	}
	time.Sleep(time.Second - time.Since(startedAt))
	program, err := os.Executable()
	if err != nil || ctx.Err() != nil {
		return
	}
	logger.Error("restarting the process", "error", reason)
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	_ = unix.Prctl(unix.PR_SET_PDEATHSIG, uintptr(parentDeath), 0, 0, 0) // fails only for an invalid signal
	logger.Error("restart failed", "error", syscall.Exec(asCalled(program), os.Args, os.Environ()))
}

func parentDeathSignal() (signal int32) {
	_, _, _ = syscall.RawSyscall(syscall.SYS_PRCTL, unix.PR_GET_PDEATHSIG, uintptr(unsafe.Pointer(&signal)), 0)
	return signal
}
