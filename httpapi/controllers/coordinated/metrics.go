package coordinated

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Metrics counts what the controller does on this node. It is a prometheus.Collector.
type Metrics struct {
	elections *prometheus.CounterVec
	pings     *prometheus.CounterVec
	removed   *prometheus.CounterVec
	leases    prometheus.Gauge
	known     prometheus.Gauge
}

// NewMetrics returns metrics that are all zero.
func NewMetrics() *Metrics {
	vector := func(name, help string, labels ...string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: "leasehold_coordinated_" + name, Help: help}, labels)
	}
	gauge := func(name, help string) prometheus.Gauge {
		return prometheus.NewGauge(prometheus.GaugeOpts{Name: "leasehold_coordinated_" + name, Help: help})
	}
	m := &Metrics{
		elections: vector("elections_total", "Coordinated leader election actions, by decision: elected (holder set), preferred (preferredHolder set), cleared (preferredHolder removed), ended (Lease deleted) or trouble (no candidate can be elected). "+
			"If decision=trouble, the outcome is no_answer (no candidate responds) or strategies_disagree. For other decisions, the outcome is 'done', 'refused' (write conflict) or 'failed'.", "decision", "outcome"),
		pings: vector("pings_total", "Liveness pings of LeaseCandidates (writes of spec.pingTime), by outcome: sent, refused (write conflict) or failed. Each sent ping is later also counted as answered (the candidate responded) or silent (no response).", "outcome"),
		removed: vector("candidates_removed_total", "Deletions of expired LeaseCandidates, by outcome: done, refused (the candidate was renewed first) or failed.",
			"outcome"),
		leases: gauge("leases", "Leases under coordinated leader election. Only the Raft leader counts them; other nodes report 0."),
		known:  gauge("candidates", "LeaseCandidates known to this node. Only the Raft leader counts them; other nodes report 0."),
	}
	// A trouble is counted once, and Prometheus sees no increase in a series that begins at 1.
	m.elections.WithLabelValues("trouble", "no_answer")
	m.elections.WithLabelValues("trouble", "strategies_disagree")
	return m
}

// Describe implements prometheus.Collector.
func (m *Metrics) Describe(descs chan<- *prometheus.Desc) {
	for _, c := range []prometheus.Collector{m.elections, m.pings, m.removed, m.leases, m.known} {
		c.Describe(descs)
	}
}

// Collect implements prometheus.Collector.
func (m *Metrics) Collect(metrics chan<- prometheus.Metric) {
	for _, c := range []prometheus.Collector{m.elections, m.pings, m.removed, m.leases, m.known} {
		c.Collect(metrics)
	}
}

func (m *Metrics) know(elections, contenders int) {
	m.leases.Set(float64(elections))
	m.known.Set(float64(contenders))
}

var words = map[deed]string{ping: "sent", elect: "elected", prefer: "preferred", clearP: "cleared", end: "ended", remove: "removed"}

// String returns the name of a deed in metrics and logs.
func (d deed) String() string { return words[d] }

func (m *Metrics) count(d deed, outcome string) {
	switch {
	case d == ping && outcome == "done":
		m.pings.WithLabelValues("sent").Inc()
	case d == ping:
		m.pings.WithLabelValues(outcome).Inc()
	case d == remove:
		m.removed.WithLabelValues(outcome).Inc()
	default:
		m.elections.WithLabelValues(d.String(), outcome).Inc()
	}
}

// tell logs and counts what a decision found apart from its writes: each trouble once, and each silent candidate once for every ping.
func (c *Controller) tell(e *election, d *decision, now time.Time) {
	for _, one := range e.contenders {
		if one.silent(now) && !one.silenceToldOf {
			one.silenceToldOf = true
			c.metrics.pings.WithLabelValues("silent").Inc()
			c.logger.Debug("candidate is not responding", "candidate", one.key.Namespace+"/"+one.key.Name)
		}
	}
	if d.trouble == e.trouble {
		return
	}
	e.trouble = d.trouble
	lease := e.key.namespace + "/" + e.key.name
	switch d.trouble {
	case disagree:
		c.metrics.elections.WithLabelValues("trouble", "strategies_disagree").Inc()
		c.limitedLogger().Warn("cannot elect a leader for a Lease: the LeaseCandidates with the newest binaryVersion request different strategies", "lease", lease)
	case noAnswer:
		c.metrics.elections.WithLabelValues("trouble", "no_answer").Inc()
		c.limitedLogger().Warn("cannot elect a leader for a Lease: no candidate is responding", "lease", lease, "candidates", len(e.contenders))
	}
}
