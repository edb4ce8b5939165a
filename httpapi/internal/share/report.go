package share

import (
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
)

// logEvery is the least time between two log lines about one Pool.
const logEvery = 10 * time.Second

// Report counts and logs whom the pools of one port hold back. It is a prometheus.Collector.
type Report struct {
	prometheus.Collector
	refusals *prometheus.CounterVec
	logger   hclog.Logger

	mu     sync.Mutex           // guards logged
	logged map[string]time.Time // of the last line, by the Pool's name
}

// NewReport returns a Report whose counter has the label limit, for the name of a Pool.
func NewReport(counter prometheus.CounterOpts, logger hclog.Logger) *Report {
	refusals := prometheus.NewCounterVec(counter, []string{"limit"})
	return &Report{Collector: refusals, refusals: refusals, logger: logger, logged: make(map[string]time.Time)}
}

func (r *Report) heldBack(limit, user string) {
	r.refusals.WithLabelValues(limit).Inc()
	r.mu.Lock()
	due := time.Since(r.logged[limit]) >= logEvery
	if due {
		r.logged[limit] = time.Now()
	}
	r.mu.Unlock()
	if due {
		r.logger.Warn("throttling a user that exceeds its fair share", "user", hclog.Quote(fmt.Sprintf("%.256s", user)), "limit", limit)
	}
}
