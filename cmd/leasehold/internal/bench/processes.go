package bench

import (
	"fmt"
	"os"
	"strings"
	"time"
)

// clockTick is the unit of CPU time in Linux's /proc.
const clockTick = 10 * time.Millisecond

// readProcesses returns the CPU time and the resident bytes of processes together.
func readProcesses(pids []int) (cpu time.Duration, resident int64, err error) {
	for _, pid := range pids {
		var used time.Duration
		var pages int64
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		if err == nil {
			used, pages, err = parseStat(string(stat))
		}
		if err != nil {
			return 0, 0, fmt.Errorf("failed to read the CPU and memory usage of process %d: %w", pid, err)
		}
		cpu += used
		resident += pages * int64(os.Getpagesize())
	}
	return cpu, resident, nil
}

// parseStat reads utime, stime and rss, the fields 14, 15 and 24 of proc_pid_stat(5). Field 2 is any text in parentheses.
func parseStat(stat string) (cpu time.Duration, pages int64, err error) {
	fields := strings.Fields(stat[strings.LastIndexByte(stat, ')')+1:])
	if len(fields) < 22 {
		return 0, 0, fmt.Errorf("too few fields in the /proc stat line %q", stat)
	}
	var user, system int64
	_, err = fmt.Sscan(fields[11]+" "+fields[12]+" "+fields[21], &user, &system, &pages)
	return time.Duration(user+system) * clockTick, pages, err
}

// sampleMemory reads the resident bytes of processes every 50 ms until stop, which returns the first sum and the highest.
func sampleMemory(pids []int) (stop func() (before, peak int64)) {
	read := func() int64 {
		_, resident, _ := readProcesses(pids) // the meter reports a process that ended
		return resident
	}
	before, peaks := read(), make(chan int64)
	go func() {
		ticks := time.Tick(50 * time.Millisecond)
		for peak := before; ; {
			select {
			case <-ticks:
				peak = max(peak, read())
			case peaks <- peak:
				return
			}
		}
	}()
	return func() (int64, int64) { return before, max(<-peaks, read()) }
}
