package httpapi

import (
	"runtime"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/httpapi/internal/share"
)

// limits holds what the users of a node share. A request takes from the pools in the order of the fields, so no two requests wait for each
// other. admission.go has the way of a request through them.
type limits struct {
	places  *share.Pool // requests in flight
	watches *share.Pool // open watches, which are many and idle, and take no place
	sockets *share.Pool // those of them that take a connection each
	bodies  *share.Pool // bytes of large headers and writes, from before the body is read until the answer is sent
	work    *share.Pool // bytes of large writes that are decoded or proposed; it keeps the proposer's queue short
	series  *share.Pool // requests that propose more than one command
	answers *share.Pool // estimated bytes of large answers, until the client has taken them

	// Seats bound the goroutines that compute. None is held while waiting for the cluster, or for long while waiting for a client.
	costly *share.Pool // for lists and large objects
	small  *share.Pool // for the small writes of a user with a crowd of requests
	events *share.Pool // for watches with much to send, and those of a user with a crowd of watches

	report    *share.Report
	wait      time.Duration // see Config.QueueWait
	maxPaused int64

	paused   atomic.Int64 // refused requests that wait for their answer
	reading  atomic.Int64 // requests in flight that only read
	mutating atomic.Int64
	scrapes  atomic.Int64 // requests for metrics
}

const (
	// maxScrapes limits the concurrent requests for metrics. It is higher than any usual number of scrapers.
	maxScrapes = 10
	// crowd is the number of requests, and of watches, that a user runs without seats.
	crowd = 32
	// maxSeries limits the requests of one user that propose more than one command.
	maxSeries = 4
)

func newLimits(c *Config) *limits {
	l := &limits{
		wait: min(c.QueueWait, c.Deadline/2), maxPaused: int64(c.MaxInFlight),
		report: share.NewReport(prometheus.CounterOpts{
			Name: "leasehold_held_back_total", Help: "Requests and watches that were rejected or terminated because their user exceeded its fair share, by limit.",
		}, c.Logger),
	}
	pool := func(config share.Config) *share.Pool { return share.NewPool(config, l.report) }
	queue := max(1, c.MaxInFlight/8) // these claims hold places, and leave most to small requests
	reclaim, processors := l.wait/8, int64(runtime.GOMAXPROCS(0))

	l.places = pool(share.Config{Name: "requests", Capacity: int64(c.MaxInFlight), MaxWaiting: c.MaxInFlight, ReclaimAfter: reclaim})
	l.watches = pool(share.Config{Name: "watches", Capacity: int64(c.MaxWatches), MaxWaiting: queue, ReclaimAfter: reclaim})
	l.sockets = pool(share.Config{Name: "connections", Capacity: int64(c.MaxWatchConnections), MaxWaiting: queue, ReclaimAfter: reclaim})
	l.bodies = pool(share.Config{Name: "bodies", Capacity: c.MaxBodyBytes, MaxWaiting: queue, ReclaimAfter: reclaim})
	l.work = pool(share.Config{Name: "large-writes", Capacity: c.MaxWorkBytes, Reserve: c.MaxWorkBytes / 4, MaxWaiting: queue})
	l.series = pool(share.Config{Name: "repeated-writes", Capacity: maxSeries, Reserve: maxSeries, MaxWaiting: queue})
	l.answers = pool(share.Config{
		Name: "answers", Capacity: c.MaxListBytes - c.MaxListBytes/8, Reserve: c.MaxListBytes / 8, MaxWaiting: queue, ReclaimAfter: reclaim,
	})
	l.costly = pool(share.Processors("processors", queue))
	// A holder waits in Go's scheduler before it computes. With few seats, the writes of a fleet would reach the log in small batches.
	l.small = pool(share.Config{Name: "small-writes", Capacity: crowd * processors, Reserve: 1, Seats: true})
	l.events = pool(share.Config{Name: "events", Capacity: max(eventSeats*processors, frameSeats), Reserve: frameSeats, Seats: true})
	return l
}
