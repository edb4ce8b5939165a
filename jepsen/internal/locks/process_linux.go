package locks

import "syscall"

// childAttributes keeps the terminal's signals from a wrapper, and ends it with the harness.
func childAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
