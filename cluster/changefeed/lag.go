package changefeed

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// lateAfter is the lag above which a reader counts as late.
const lateAfter = time.Second

var (
	lagDesc  = prometheus.NewDesc("leasehold_watch_lag_seconds", "Lag of the slowest watch: the age of the oldest change that this node has applied but not yet sent. 0 if no watch lags.", nil, nil)
	lateDesc = prometheus.NewDesc("leasehold_watches_late", "Open watches that are more than 1 second behind in sending changes to their client.", nil, nil)
)

// newDelivery returns the metric of how late readers send changes. The time of a change starts when the Dispatcher finds it in the history,
// at most longPause after the node applied it. It stops when the change has been handed to the client's connection. Later delays, in the
// network or in the client, are invisible here until the connection takes no more data.
func newDelivery() prometheus.Histogram {
	return prometheus.NewHistogram(prometheus.HistogramOpts{
		Name:    "leasehold_watch_delivery_seconds",
		Help:    "Time from when the node finds a change for a watch until it has written the change to the client's connection. Changes that are sent together count as one observation.",
		Buckets: []float64{0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30},
	})
}

// delivered records that a reader has sent changes that had been waiting since then, in nanoseconds of now.
func (d *Dispatcher) delivered(since int64) {
	d.delivery.Observe(time.Duration(d.now() - since).Seconds())
}

// Describe implements prometheus.Collector.
func (d *Dispatcher) Describe(descs chan<- *prometheus.Desc) {
	descs <- lagDesc
	descs <- lateDesc
	d.delivery.Describe(descs)
}

// Collect implements prometheus.Collector.
func (d *Dispatcher) Collect(metrics chan<- prometheus.Metric) {
	slowest, late := d.Lag()
	metrics <- prometheus.MustNewConstMetric(lagDesc, prometheus.GaugeValue, slowest.Seconds())
	metrics <- prometheus.MustNewConstMetric(lateDesc, prometheus.GaugeValue, float64(late))
	d.delivery.Collect(metrics)
}

// Lag returns the lag of the slowest reader, and how many are more than a second late. If the Dispatcher falls behind, the lag grows too: the
// changes that it has not read yet may concern any reader.
func (d *Dispatcher) Lag() (slowest time.Duration, late int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.run == nil {
		return 0, 0
	}
	now := d.now()
	if since := d.run.since.Load(); since != 0 && d.position.Load() < d.node.State().Revision() {
		slowest = time.Duration(now - since)
	}
	for _, g := range d.groups {
		for _, r := range g.members {
			lag := r.lag(now)
			if lag > lateAfter {
				late++
			}
			slowest = max(slowest, lag)
		}
	}
	return max(0, slowest), late
}

// lag returns how long the reader has had something to send. A pending write counts, whatever it contains.
func (r *Reader) lag(now int64) time.Duration {
	begin := now
	for _, since := range []int64{r.telling.Load(), r.rung.Load(), r.writing.Load()} {
		if since != 0 {
			begin = min(begin, since)
		}
	}
	return time.Duration(now - begin)
}

// look records that the reader begins to send the changes that it was rung for. It must be called before next is reset: until then there is
// no new ring, so none is lost in between.
func (r *Reader) look() {
	r.telling.Store(r.rung.Load())
	r.rung.Store(0)
}
