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

// keepRunning handles the signals with which the terminal would stop this process, which would cost the command its deadlines.
func (g *Guard) keepRunning(stops <-chan os.Signal) {
	defer signal.Ignore(syscall.SIGTTOU)
	tty := openTerminal()
	defer unix.Close(int(tty))
	for {
		select {
		case s := <-stops:
			switch owner := tty.foreground(); {
			case s == syscall.SIGTSTP, owner == unix.Getpgrp(): // the shell waits for all of a pipeline to stop
				_ = unix.Kill(0, syscall.SIGCONT)
			case owner == int(g.group.Load()): // another process of the pipeline needs the terminal
				g.send(order{Terminal: true})
			case s == syscall.SIGTTOU: // in the background with "stty tostop", a message would raise it without end
				signal.Ignore(s)
			}
		case <-g.reaped:
			return
		}
	}
}

// InScript reports whether this process shares its parent's process group, unlike a job of an interactive shell.
func InScript() bool {
	group, err := unix.Getpgid(os.Getppid())
	return err == nil && os.Getppid() != 0 && group == unix.Getpgrp()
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
