package testbed

import (
	"os"

	"golang.org/x/sys/unix"
)

// splitCPUs divides the CPUs of this process into halves. Both are empty if there is only one.
func splitCPUs() (clients, servers []int) {
	var allowed unix.CPUSet
	if unix.SchedGetaffinity(os.Getpid(), &allowed) != nil || allowed.Count() < 2 {
		return nil, nil
	}
	var all []int
	for cpu := 0; len(all) < allowed.Count(); cpu++ {
		if allowed.IsSet(cpu) {
			all = append(all, cpu)
		}
	}
	return all[:len(all)/2], all[len(all)/2:]
}

// pinThread restricts the calling thread, and the processes that it starts, to some CPUs. With none it does nothing.
func pinThread(cpus []int) error {
	if len(cpus) == 0 {
		return nil
	}
	var set unix.CPUSet
	for _, cpu := range cpus {
		set.Set(cpu)
	}
	return os.NewSyscallError("sched_setaffinity", unix.SchedSetaffinity(0, &set))
}

// lowerThreadPriority makes the calling thread, and the processes that it starts, as nice as possible.
func lowerThreadPriority() error {
	return os.NewSyscallError("setpriority", unix.Setpriority(unix.PRIO_PROCESS, unix.Gettid(), 19))
}
