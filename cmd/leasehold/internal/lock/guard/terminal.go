package guard

import (
	"os"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// terminal is a descriptor of the controlling terminal, or any other.
type terminal int

func openTerminal() terminal {
	fd, _ := unix.Open("/dev/tty", os.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0) // -1 without one
	return terminal(fd)
}

// foreground returns the process group that has the terminal, or 0 if t is not the controlling terminal.
func (t terminal) foreground() int {
	group, err := unix.IoctlGetInt(int(t), unix.TIOCGPGRP)
	if err != nil {
		return 0
	}
	return group
}

// give fails if the terminal or the group has gone. The caller must ignore SIGTTOU.
func (t terminal) give(group int) { _ = unix.IoctlSetPointerInt(int(t), unix.TIOCSPGRP, group) }

// keepRunning keeps the terminal from stopping this process, which would cost the command its deadlines. It continues the rest of a
// pipeline after Ctrl-Z, because the shell waits for all of it to stop.
func keepRunning(until <-chan struct{}) {
	signal.Ignore(syscall.SIGTTIN, syscall.SIGTTOU)
	stops := make(chan os.Signal, 1)
	signal.Notify(stops, syscall.SIGTSTP)
	for {
		select {
		case <-stops:
			_ = unix.Kill(0, syscall.SIGCONT)
		case <-until:
			return
		}
	}
}

// EndByInterrupt ends this process by SIGINT if it is a foreground job of a shell, which only then leaves a loop or a script. If Ctrl-C
// reached the command alone, the rest of the job gets the signal too. In other cases it returns.
func EndByInterrupt(wholeJob bool) {
	if session, _ := unix.Getsid(0); session == os.Getpid() || openTerminal().foreground() != unix.Getpgrp() {
		return
	}
	signal.Reset(syscall.SIGINT)
	if wholeJob {
		_ = unix.Kill(0, syscall.SIGINT)
	} else {
		_ = unix.Kill(os.Getpid(), syscall.SIGINT)
	}
	time.Sleep(100 * time.Millisecond) // another thread may take the signal
}
