package memory

import (
	"errors"
	"math"
	"os"
	"runtime/debug"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"github.com/hashicorp/go-hclog"
)

// Limit is how many bytes the process may use.
type Limit int64

// maxQuota is the default quota of a node with ample memory, and etcd's. A kubelet's Lease counts about 1.6 kB.
const maxQuota = 2 << 30

// Adopt returns the least of the machine's memory, the limits of the process's control group and its parents, and GOMEMLIMIT. Unless
// GOMEMLIMIT is set, it sets Go's soft limit. That leaves a quarter for the binary's pages, the kernel's buffers, and allocations during
// a collection.
func Adopt(logger hclog.Logger) Limit {
	limit := uint64(math.MaxInt64)
	for _, source := range []memlimit.Provider{memlimit.FromSystem, memlimit.FromCgroup} {
		switch bytes, err := source(); {
		case err == nil:
			limit = min(limit, bytes)
		case !errors.Is(err, memlimit.ErrNoLimit) && !errors.Is(err, memlimit.ErrNoCgroup) && !errors.Is(err, memlimit.ErrCgroupsNotSupported):
			logger.Warn("failed to read the cgroup memory limit; if this process has a memory limit, set GOMEMLIMIT", "error", err)
		}
	}
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(int64(limit / 4 * 3))
		return Limit(limit)
	}
	return min(Limit(limit), Limit(debug.SetMemoryLimit(-1)))
}

// Quota is the default of --quota-bytes. A node that installs a snapshot holds two states, and each may have grown by half in a full
// store. Requests, history and log need 256 MiB beside them.
func (l Limit) Quota() int64 { return int64(min(max((l-256<<20)/4, l/16), maxQuota)) }

// Share returns the limit divided by divisor, at least 1 and at most most.
func (l Limit) Share(divisor, most int64) int64 { return max(1, min(int64(l)/divisor, most)) }

// tight is the live memory, in bytes, above which a node frees what it can. The collector needs the rest of the soft limit.
func (l Limit) tight() int64 { return min(int64(l), debug.SetMemoryLimit(-1)) / 4 * 3 }
