//go:build !linux

package locks

import "syscall"

func childAttributes() *syscall.SysProcAttr { return nil } // the workload needs Linux
