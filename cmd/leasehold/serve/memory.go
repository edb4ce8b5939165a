package serve

import (
	"errors"
	"math"
	"os"
	"runtime/debug"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"github.com/hashicorp/go-hclog"
)

// memory is how many bytes the process may use. Its methods divide that among the parts of a node.
type memory int64

// maxQuota is the default quota of a node with ample memory, and etcd's. A kubelet's Lease counts about 1.6 kB.
const maxQuota = 2 << 30

// limitMemory returns the least of the machine's memory, the limits of the process's control group and its parents, and GOMEMLIMIT.
// Unless GOMEMLIMIT is set, it tells the collector to stay below that.
func limitMemory(logger hclog.Logger) memory {
	limit := uint64(math.MaxInt64)
	for _, source := range []memlimit.Provider{memlimit.FromSystem, memlimit.FromCgroup} {
		switch bytes, err := source(); {
		case err == nil:
			limit = min(limit, bytes)
		case !errors.Is(err, memlimit.ErrNoLimit) && !errors.Is(err, memlimit.ErrNoCgroup) && !errors.Is(err, memlimit.ErrCgroupsNotSupported):
			logger.Warn("the memory limit of the control group cannot be read; if there is one, set GOMEMLIMIT", "error", err)
		}
	}
	if os.Getenv("GOMEMLIMIT") != "" {
		return min(memory(limit), memory(debug.SetMemoryLimit(-1)))
	}
	debug.SetMemoryLimit(memory(limit).heap())
	return memory(limit)
}

// heap is Go's soft limit. The rest is for the binary's pages, the kernel's buffers, and allocations during a collection.
func (m memory) heap() int64 { return int64(m / 4 * 3) }

// quota is the default of --quota-bytes. A node that installs a snapshot holds two states, and each may have grown by half in a full
// store. Requests, history and log need 256 MiB beside them.
func (m memory) quota() int64 { return int64(min(max((m-256<<20)/4, m/16), maxQuota)) }

// garbagePercent is how far the heap grows beyond its live part before a collection. Most of a node's heap is stored objects without
// pointers, which are cheap to mark, so Go's default of 100 would buy little CPU time with much memory.
const garbagePercent = 50

// limitGarbage tunes the collector, unless GOGC does, and returns the garbage of the start to the system.
func limitGarbage() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(garbagePercent)
	}
	debug.FreeOSMemory()
}
