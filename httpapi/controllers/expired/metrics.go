package expired

import "github.com/prometheus/client_golang/prometheus"

// Metrics counts what a collector does.
type Metrics struct {
	removals *prometheus.CounterVec
	due      *prometheus.GaugeVec
}

// NewMetrics returns metrics that are yet to be registered.
func NewMetrics() *Metrics {
	return &Metrics{
		removals: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "leasehold_expired_collected_total", Help: "Attempts to delete expired Leases, by outcome: removed, marked (waiting for finalizers), overtaken (the Lease was updated before the deletion) or failed.",
		}, []string{"namespace", "outcome"}),
		due: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "leasehold_expired_due", Help: "Expired Leases that the last scan found due for deletion, by namespace. Only the leader reports this metric.",
		}, []string{"namespace"}),
	}
}

func (m *Metrics) count(namespace, outcome string) {
	m.removals.WithLabelValues(namespace, outcome).Inc()
}

func (m *Metrics) know(namespace string, due int) {
	m.due.WithLabelValues(namespace).Set(float64(due))
}

// forget clears the gauge when this node stops leading.
func (m *Metrics) forget() { m.due.Reset() }

// Describe implements prometheus.Collector.
func (m *Metrics) Describe(descs chan<- *prometheus.Desc) {
	m.removals.Describe(descs)
	m.due.Describe(descs)
}

// Collect implements prometheus.Collector.
func (m *Metrics) Collect(metrics chan<- prometheus.Metric) {
	m.removals.Collect(metrics)
	m.due.Collect(metrics)
}
