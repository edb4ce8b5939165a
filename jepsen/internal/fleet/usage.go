package fleet

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/prometheus/procfs"

	"github.com/leasehold/leasehold/jepsen/internal/wait"
)

// MeasureUsage waits until every host has had time to renew once. It returns a sentence about the CPU and the memory that the servers and this
// process used meanwhile.
func MeasureUsage(ctx context.Context, servers []int) string {
	var failed error
	read := func(pids ...int) (cpuSeconds float64, residentBytes int) {
		for _, pid := range pids {
			var stat procfs.ProcStat
			process, err := procfs.NewProc(pid)
			if err == nil {
				stat, err = process.Stat()
			}
			cpuSeconds, residentBytes, failed = cpuSeconds+stat.CPUTime(), residentBytes+stat.ResidentMemory(), errors.Join(failed, err)
		}
		return cpuSeconds, residentBytes
	}
	began := time.Now()
	before, _ := read(servers...)
	ownBefore, _ := read(os.Getpid())
	wait.For(ctx, renewEvery)
	after, memory := read(servers...)
	ownAfter, _ := read(os.Getpid())
	if failed != nil {
		return "failed to read CPU and memory usage from /proc"
	}
	seconds := time.Since(began).Seconds()
	return fmt.Sprintf("the servers use %.2f cores and %d MB; the harness and its leader-election clients use %.2f cores",
		(after-before)/seconds, memory/1e6, (ownAfter-ownBefore)/seconds)
}
