package nodemetrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/cluster"
)

// Meters measure a node's work.
type Meters struct {
	stored  prometheus.Histogram
	batch   prometheus.Histogram
	entries prometheus.Histogram
	again   prometheus.Counter
	failed  prometheus.Counter
}

// NewMeters returns Meters that have measured nothing.
func NewMeters() *Meters {
	powers := prometheus.ExponentialBuckets(1, 2, 11)
	return &Meters{
		stored: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "leasehold_log_store_duration_seconds", Help: "Time to write entries to the log and sync them.",
			Buckets: []float64{0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5},
		}),
		batch:   prometheus.NewHistogram(prometheus.HistogramOpts{Name: "leasehold_log_store_entries", Help: "Entries written to the log with one sync.", Buckets: powers}),
		entries: prometheus.NewHistogram(prometheus.HistogramOpts{Name: "leasehold_entry_commands", Help: "Number of writes per Raft log entry.", Buckets: powers}),
		again:   prometheus.NewCounter(prometheus.CounterOpts{Name: "leasehold_session_retries_total", Help: "Writes that this node resent to the leader because no response arrived."}),
		failed:  prometheus.NewCounter(prometheus.CounterOpts{Name: "leasehold_snapshot_failures_total", Help: "Snapshots, local or received from the leader, that could not be written to disk."}),
	}
}

// Reporters returns the functions by which the node reports its work.
func (m *Meters) Reporters() cluster.Meters {
	return cluster.Meters{
		Stored: func(entries int, took time.Duration) {
			m.stored.Observe(took.Seconds())
			m.batch.Observe(float64(entries))
		},
		Entry: func(commands int) { m.entries.Observe(float64(commands)) },
		Again: func(commands int) { m.again.Add(float64(commands)) },
		Snapshot: func(err error) {
			if err != nil {
				m.failed.Inc()
			}
		},
	}
}

// Describe implements prometheus.Collector.
func (m *Meters) Describe(descs chan<- *prometheus.Desc) {
	for _, c := range []prometheus.Collector{m.stored, m.batch, m.entries, m.again, m.failed} {
		c.Describe(descs)
	}
}

// Collect implements prometheus.Collector.
func (m *Meters) Collect(metrics chan<- prometheus.Metric) {
	for _, c := range []prometheus.Collector{m.stored, m.batch, m.entries, m.again, m.failed} {
		c.Collect(metrics)
	}
}
