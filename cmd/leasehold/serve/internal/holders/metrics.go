package holders

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	coordinationv1 "k8s.io/api/coordination/v1"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/controllers/identity"
	"github.com/leasehold/leasehold/httpapi/lease"
	"github.com/leasehold/leasehold/httpapi/wallclock"
)

// The descriptions of the metrics state most of these values.
const (
	takeoverWindow = 30 * time.Minute
	expiryWindow   = 10 * time.Minute

	minTakeovers, maxTakeovers = 3, 50 // of a Lease that has a series
	maxSeries                  = 20
	maxTracked                 = 5000 // Leases with takeovers
	// scanInterval is how long scrapes share one scan of all Leases.
	scanInterval = time.Second
)

var (
	takeoversDesc = prometheus.NewDesc("leasehold_lease_recent_takeovers",
		"How often a Lease went to another holder without a release, or its run failed, in the last 30 minutes, up to 50. Only the 20 Leases with the highest counts, and at least 3, have a series. Identity Leases are excluded.",
		[]string{"lease"}, nil)
	expiredDesc = prometheus.NewDesc("leasehold_recently_expired_leases",
		"Leases that expired in the last 10 minutes, and are still expired or were taken over.", nil, nil)
	activeDesc = prometheus.NewDesc("leasehold_active_leases", "Leases that have a valid holder, or count as recently expired.", nil, nil)
)

// Metrics is the prometheus.Collector of a Monitor.
type Metrics struct {
	node    Node
	changes *prometheus.CounterVec
	started time.Time

	monitored *monitored

	mu        sync.Mutex           // guards takeovers
	takeovers map[string]takeovers // by namespace/name

	scanning        sync.Mutex // guards what follows
	scanned         time.Time
	active, expired int
	series          []prometheus.Metric // of the monitored Leases
}

// takeovers says until when the takeovers of one Lease count, as times since Metrics.started.
type takeovers struct {
	until        []time.Duration // ascending
	expiredUntil time.Duration   // for the last one from an expired holder
}

func newMetrics(node Node, monitored *monitored) *Metrics {
	m := &Metrics{node: node, started: time.Now(), monitored: monitored, takeovers: make(map[string]takeovers)}
	m.changes = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "leasehold_lease_holder_changes_total",
		Help: "Changes of a Lease's holder, by reason: acquired, released, expired, replaced, deleted, resumed or unknown. Every node counts all changes of the cluster.",
	}, []string{"reason"})
	for _, r := range []reason{acquired, released, expired, replaced, deleted, resumed, unknown} {
		m.changes.WithLabelValues(string(r))
	}
	return m
}

func (m *Metrics) count(c change) {
	m.changes.WithLabelValues(string(c.reason)).Inc()
	if !flaps(c) || isIdentity(c.Object) {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	name, now := c.Object.Key.String(), time.Since(m.started)
	t, tracked := m.takeovers[name]
	if !tracked && len(m.takeovers) >= maxTracked {
		m.evict()
	}
	t.until = append(t.until[max(0, len(t.until)+1-maxTakeovers):], now+takeoverWindow)
	if c.reason == expired {
		t.expiredUntil = now + expiryWindow - max(0, wallclock.Now().Sub(c.previous.end))
	}
	m.takeovers[name] = t
}

// flaps reports whether a change means that work was interrupted. A job that never releases its Lease resumes at each run, so that counts
// only for a Lease that must have a holder.
func flaps(c change) bool {
	if c.reason == resumed {
		monitoring, _ := c.next.monitoring()
		return monitoring == lease.MonitorHolder
	}
	return len(c.previous.holder) > 0 && len(c.next.holder) > 0 || c.run != nil && c.run.Failed()
}

// isIdentity reports whether a Lease announces a server, which replaces the holder at each start.
func isIdentity(object *fsm.Object) bool {
	var stored coordinationv1.Lease
	return object.Key.Namespace == identity.Namespace && stored.Unmarshal(object.Data) == nil && stored.Labels[identity.Label] != ""
}

// evict forgets the Lease with the fewest takeovers among a few random ones. The caller holds m.mu.
func (m *Metrics) evict() {
	victim, fewest, left := "", maxTakeovers+1, 8
	for name, t := range m.takeovers {
		if len(t.until) < fewest {
			victim, fewest = name, len(t.until)
		}
		if left--; left == 0 {
			break
		}
	}
	delete(m.takeovers, victim)
}

// Describe implements prometheus.Collector.
func (m *Metrics) Describe(descs chan<- *prometheus.Desc) {
	m.changes.Describe(descs)
	for _, desc := range []*prometheus.Desc{takeoversDesc, expiredDesc, activeDesc, hasHolderDesc, renewalDesc, lastRunDesc, lostDesc, monitoredDesc, omittedDesc} {
		descs <- desc
	}
}

// Collect implements prometheus.Collector.
func (m *Metrics) Collect(metrics chan<- prometheus.Metric) {
	m.changes.Collect(metrics)
	frequent, takenOver := m.recent()
	for _, f := range frequent {
		// The etcd port accepts names that are no valid labels.
		if metric, err := prometheus.NewConstMetric(takeoversDesc, prometheus.GaugeValue, float64(f.count), f.name); err == nil {
			metrics <- metric
		}
	}
	active, expired, series := m.scan(takenOver)
	for _, metric := range series {
		metrics <- metric
	}
	metrics <- prometheus.MustNewConstMetric(activeDesc, prometheus.GaugeValue, float64(active))
	metrics <- prometheus.MustNewConstMetric(expiredDesc, prometheus.GaugeValue, float64(expired))
}

type leaseCount struct {
	name  string
	count int
}

// recent forgets old takeovers. It returns the Leases that get a series, and those that were taken over after a recent expiry.
func (m *Metrics) recent() (frequent []leaseCount, takenOver map[string]bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now, takenOver := time.Since(m.started), make(map[string]bool)
	for name, t := range m.takeovers {
		old, _ := slices.BinarySearch(t.until, now)
		if count := len(t.until) - old; count == 0 {
			delete(m.takeovers, name)
		} else if count >= minTakeovers {
			frequent = append(frequent, leaseCount{name, count})
		}
		if now < t.expiredUntil {
			takenOver[name] = true
		}
	}
	slices.SortFunc(frequent, func(a, b leaseCount) int { return cmp.Or(b.count-a.count, cmp.Compare(a.name, b.name)) })
	return frequent[:min(len(frequent), maxSeries)], takenOver
}

// scan counts the active and the recently expired Leases, and returns the series of the monitored ones.
func (m *Metrics) scan(takenOver map[string]bool) (active, expired int, series []prometheus.Metric) {
	m.scanning.Lock()
	defer m.scanning.Unlock()
	if time.Since(m.scanned) < scanInterval {
		return m.active, m.expired, m.series
	}
	now, valid, expired := wallclock.Now(), 0, len(takenOver)
	survey := m.monitored.survey(now)
	for object := range m.node.State().Scan(resource, "", "") {
		current := open(object)
		survey.add(object.Key, &current)
		if len(current.holder) == 0 || len(takenOver) > 0 && takenOver[object.Key.String()] {
			continue
		}
		if current.valid(now) {
			valid++
		} else if now.Sub(current.end) < expiryWindow {
			expired++
		}
	}
	m.scanned, m.active, m.expired, m.series = time.Now(), valid+expired, expired, survey.series()
	return m.active, m.expired, m.series
}
