package etcd

import (
	"path"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

type metrics struct {
	requests  *prometheus.CounterVec
	durations *prometheus.HistogramVec
	watches   prometheus.Gauge
	heldBack  prometheus.Collector
}

func newMetrics(heldBack prometheus.Collector) *metrics {
	m := &metrics{
		heldBack: heldBack,
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "leasehold_etcd_requests_total", Help: "Completed calls and streams on the etcd port, by gRPC method and code.",
		}, []string{"method", "code"}),
		durations: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "leasehold_etcd_request_duration_seconds", Help: "Latency of calls on the etcd port; streams are excluded.",
			Buckets: prometheus.ExponentialBuckets(0.0005, 2, 14),
		}, []string{"method"}),
		watches: prometheus.NewGauge(prometheus.GaugeOpts{Name: "leasehold_etcd_watches", Help: "Open watches on the etcd port."}),
	}
	// Prometheus misses the first calls of a series that does not begin at 0.
	for _, method := range []string{"Range", "Txn"} {
		m.durations.WithLabelValues(method)
		m.requests.WithLabelValues(method, codes.OK.String())
		m.requests.WithLabelValues(method, codes.Unavailable.String())
	}
	return m
}

func (m *metrics) count(method string, err error) {
	m.requests.WithLabelValues(path.Base(method), status.Code(err).String()).Inc()
}

func (m *metrics) countCall(method string, err error, took time.Duration) {
	m.count(method, err)
	m.durations.WithLabelValues(path.Base(method)).Observe(took.Seconds())
}

// Describe implements prometheus.Collector.
func (m *metrics) Describe(to chan<- *prometheus.Desc) {
	m.requests.Describe(to)
	m.durations.Describe(to)
	m.watches.Describe(to)
	m.heldBack.Describe(to)
}

// Collect implements prometheus.Collector.
func (m *metrics) Collect(to chan<- prometheus.Metric) {
	m.requests.Collect(to)
	m.durations.Collect(to)
	m.watches.Collect(to)
	m.heldBack.Collect(to)
}
