package guard

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Now reads a clock that all processes share. Unlike Go's, it also counts while the machine sleeps.
func Now() time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_BOOTTIME, &now) // newDeathTimer fails on a kernel without it
	return time.Duration(now.Nano())
}

// executable is still this program after an upgrade has replaced the file.
func executable() (string, error) { return "/proc/self/exe", nil }

// adoptOrphans makes this process the parent of each descendant whose own parent ends, also after setsid(2).
func adoptOrphans() error {
	if self, _ := os.Readlink("/proc/self"); self != strconv.Itoa(os.Getpid()) { // children would return the ids of other processes
		return errors.New("cannot track the command's processes, because /proc is missing or belongs to another PID namespace")
	}
	return os.NewSyscallError("prctl", unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0))
}

// newDeathTimer returns a function that sets the time at which the kernel kills this process, even if it is stopped.
func newDeathTimer() (func(at time.Duration) error, error) {
	event := struct { // struct sigevent, with SIGEV_SIGNAL
		_              uintptr
		signal, notify int32
		_              [52]byte
	}{signal: int32(unix.SIGKILL)}
	var id int32
	if _, _, errno := unix.Syscall(unix.SYS_TIMER_CREATE, unix.CLOCK_BOOTTIME, uintptr(unsafe.Pointer(&event)), uintptr(unsafe.Pointer(&id))); errno != 0 {
		return nil, os.NewSyscallError("timer_create", errno)
	}
	return func(at time.Duration) error {
		spec := unix.ItimerSpec{Value: unix.NsecToTimespec(int64(at))}
		if _, _, errno := unix.Syscall6(unix.SYS_TIMER_SETTIME, uintptr(id), unix.TIMER_ABSTIME, uintptr(unsafe.Pointer(&spec)), 0, 0, 0); errno != 0 {
			return os.NewSyscallError("timer_settime", errno)
		}
		return nil
	}, nil
}

// killOnExit makes the kernel kill a process group when this process ends, however it ends. The process holds both ends of a pipe. The
// end that closes first signals the owner of the other (O_ASYNC in fcntl(2)).
func killOnExit(group int) (cancel func(), err error) {
	var ends [2]int
	if err := unix.Pipe2(ends[:], unix.O_CLOEXEC); err != nil {
		return nil, os.NewSyscallError("pipe2", err)
	}
	for _, fd := range ends {
		for _, set := range [][2]int{{unix.F_SETOWN, -group}, {unix.F_SETSIG, int(unix.SIGKILL)}, {unix.F_SETFL, unix.O_ASYNC}} {
			if _, err := unix.FcntlInt(uintptr(fd), set[0], set[1]); err != nil {
				return nil, os.NewSyscallError("fcntl", err)
			}
		}
	}
	return func() {
		for _, fd := range ends {
			_, _ = unix.FcntlInt(uintptr(fd), unix.F_SETFL, 0) // the same call has succeeded above
		}
	}, nil
}

// dropProgramPages unmaps the pages that this process has only read from its files, which an exec would otherwise do during the hand-over.
// Those that are used again come back from the page cache.
func dropProgramPages() {
	maps, _ := os.ReadFile("/proc/self/smaps")
	var from, to uintptr
	var readOnlyFile bool
	for line := range strings.Lines(string(maps)) {
		switch fields := strings.Fields(line); {
		case !strings.HasSuffix(fields[0], ":"): // FROM-TO MODE OFFSET DEVICE INODE PATH
			_, err := fmt.Sscanf(fields[0], "%x-%x", &from, &to)
			readOnlyFile = err == nil && fields[1][1] != 'w' && fields[4] != "0"
		case readOnlyFile && fields[0] == "Anonymous:" && fields[1] == "0": // no page has been changed, as by a relocation
			_, _, _ = unix.Syscall(unix.SYS_MADVISE, from, to-from, unix.MADV_DONTNEED)
		}
	}
}

// childrenOf returns the children of a process, zombies included.
func childrenOf(parent int) []int {
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", parent))
	if len(lists) == 0 {
		return childrenByScan(parent)
	}
	var found []int
	for _, list := range lists {
		text, _ := os.ReadFile(list) // fails if the thread has ended
		for field := range strings.FieldsSeq(string(text)) {
			if pid, err := strconv.Atoi(field); err == nil {
				found = append(found, pid)
			}
		}
	}
	return found
}

// childrenByScan is for kernels without CONFIG_PROC_CHILDREN. It is slow on a busy machine.
func childrenByScan(parent int) (found []int) {
	dirs, _ := filepath.Glob("/proc/[0-9]*")
	for _, dir := range dirs {
		pid, _ := strconv.Atoi(filepath.Base(dir))
		if s, ok := statusOf(pid); ok && s.parent == parent {
			found = append(found, pid)
		}
	}
	return found
}

// statusOf returns false if the process no longer exists.
func statusOf(pid int) (s status, ok bool) {
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid)) // "PID (NAME) STATE PARENT GROUP ..."
	from, to := bytes.IndexByte(stat, '('), bytes.LastIndexByte(stat, ')')
	if from < 0 || to < from {
		return status{}, false
	}
	const sigignore = 33 - 3 // proc_pid_stat(5) counts from 1, and STATE is its third field
	fields := strings.Fields(string(stat[to+1:]))
	if len(fields) <= sigignore {
		return status{}, false
	}
	s = status{pid: pid, name: string(stat[from+1 : to]), zombie: fields[0] == "Z", stopped: fields[0] == "T"}
	_, err := fmt.Sscan(fields[1]+" "+fields[2]+" "+fields[sigignore], &s.parent, &s.group, &s.ignored)
	return s, err == nil
}

// systemSignals returns SIGPWR and the real-time signals that C libraries leave to programs. systemd stops on SIGRTMIN+3, for example.
func systemSignals() []os.Signal {
	signals := []os.Signal{unix.SIGPWR}
	for s := unix.Signal(35); s <= 64; s++ {
		signals = append(signals, s)
	}
	return signals
}
