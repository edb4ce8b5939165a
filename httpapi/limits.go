package httpapi

import (
	"runtime"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/httpapi/internal/share"
)

// limits contains the resource pools that a node shares fairly among its users. To avoid deadlock, a request acquires from the pools in the
// order of the fields. admission.go describes the steps.
type limits struct {
	slots              *share.Pool // requests in flight
	watches            *share.Pool // open watches, which are numerous and mostly idle, and so do not count as in flight
	watchConnections   *share.Pool // open watches over HTTP/1.1, which need a connection each
	bodyMemory         *share.Pool // bytes of large headers and bodies, held from before the body is read until the response is sent
	largeWrites        *share.Pool // bytes of large writes being decoded or proposed; limiting them keeps the Raft proposal queue short
	multiCommandWrites *share.Pool // requests that propose more than one command: deletecollection and retried patches
	responseMemory     *share.Pool // estimated bytes of large responses, held until the client has read them

	// A CPU seat permits one goroutine to do CPU-intensive work, like a seat in API Priority and Fairness. It is never held while waiting for
	// Raft, and only briefly while waiting for a client.
	cpuSeats           *share.Pool // for lists and large objects
	smallWriteCPUSeats *share.Pool // for small writes by a user above heavyUserThreshold
	watchCPUSeats      *share.Pool // for watches with many events to send, and for all watches of a user above heavyUserThreshold

	rejectionReport      *share.Report // counts and logs the requests that the pools reject
	queueWait            time.Duration // how long a request may queue before it gets 429
	maxDelayedRejections int64         // how many 429 responses may be delayed at once to slow down retries

	delayedRejections atomic.Int64 // rejected requests whose 429 response is being delayed
	readOnlyInFlight  atomic.Int64
	mutatingInFlight  atomic.Int64
	scrapes           atomic.Int64 // /metrics requests in flight
}

const (
	// maxScrapes limits the concurrent requests for /metrics. It is high enough that normal monitoring does not reach it.
	maxScrapes = 10
	// A user with more than heavyUserThreshold concurrent requests (or watches) is a heavy user: even its cheap requests wait for a CPU seat.
	heavyUserThreshold = 32
	// maxMultiCommandWrites limits the concurrent requests that propose several Raft commands, such as a deletecollection or a patch that is retried
	// after a conflict. Users who have few such requests may exceed the limit, up to twice its value.
	maxMultiCommandWrites = 4
)

func newLimits(c *Config) *limits {
	l := &limits{
		queueWait: min(c.QueueWait, c.Deadline/2), maxDelayedRejections: int64(c.MaxInFlight),
		rejectionReport: share.NewReport(prometheus.CounterOpts{
			Name: "leasehold_held_back_total", Help: "Requests and watches that were rejected or terminated because their user exceeded its fair share of a limit.",
		}, c.Logger),
	}
	pool := func(config share.Config) *share.Pool { return share.NewPool(config, l.rejectionReport) }
	maxWaiting := max(1, c.MaxInFlight/8) // keep the other pools' queues short, because a request that waits there may already hold one of l.slots
	reclaimAfter, processors := l.queueWait/8, int64(runtime.GOMAXPROCS(0))

	l.slots = pool(share.Config{Name: "requests", Capacity: int64(c.MaxInFlight), MaxWaiting: c.MaxInFlight, ReclaimAfter: reclaimAfter})
	l.watches = pool(share.Config{Name: "watches", Capacity: int64(c.MaxWatches), MaxWaiting: maxWaiting, ReclaimAfter: reclaimAfter})
	l.watchConnections = pool(share.Config{Name: "connections", Capacity: int64(c.MaxWatchConnections), MaxWaiting: maxWaiting, ReclaimAfter: reclaimAfter})
	l.bodyMemory = pool(share.Config{Name: "bodies", Capacity: c.MaxBodyBytes, MaxWaiting: maxWaiting, ReclaimAfter: reclaimAfter})
	l.largeWrites = pool(share.Config{Name: "large-writes", Capacity: c.MaxWorkBytes, Reserve: c.MaxWorkBytes / 4, MaxWaiting: maxWaiting})
	l.multiCommandWrites = pool(share.Config{Name: "repeated-writes", Capacity: maxMultiCommandWrites, Reserve: maxMultiCommandWrites, MaxWaiting: maxWaiting})
	l.responseMemory = pool(share.Config{
		Name: "answers", Capacity: c.MaxListBytes - c.MaxListBytes/8, Reserve: c.MaxListBytes / 8, MaxWaiting: maxWaiting, ReclaimAfter: reclaimAfter,
	})
	l.cpuSeats = pool(share.Processors("processors", maxWaiting))
	// Allow many seats per CPU. A goroutine holds its seat while it waits to be scheduled, so with few seats only a few renewals would reach Raft at
	// once, and Raft could not batch them efficiently.
	l.smallWriteCPUSeats = pool(share.Config{Name: "small-writes", Capacity: heavyUserThreshold * processors, Reserve: 1, Seats: true})
	l.watchCPUSeats = pool(share.Config{Name: "events", Capacity: max(watchSeatsPerCPU*processors, largeEventCPUSeats), Reserve: largeEventCPUSeats, Seats: true})
	return l
}
