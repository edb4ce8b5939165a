package holders

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	coordinationv1 "k8s.io/api/coordination/v1"

	"github.com/leasehold/leasehold/cmd/internal/leasestate"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/controllers/identity"
	"github.com/leasehold/leasehold/httpapi/kinds/lease"
	"github.com/leasehold/leasehold/httpapi/wallclock"
)

// The descriptions of the metrics state most of these values.
const (
	takeoverWindow = 30 * time.Minute
	expiryWindow   = 10 * time.Minute

	minTakeovers, maxTakeovers = 3, 50 // of a Lease that has a series
	alertTakeovers             = 5     // the threshold of LeaseholdLeaseFlapping
	maxSeries                  = 20
	maxTracked, keptTracked    = 5000, 4000 // Leases with takeovers: at the first number, share keeps the second
	// scanInterval is how long scrapes share one scan of all Leases.
	scanInterval = time.Second
)

var (
	takeoversDesc = prometheus.NewDesc("leasehold_lease_recent_takeovers",
		"Takeovers of a Lease in the last 30 minutes, capped at 50. A takeover is counted when the holder changes without releasing the Lease, or a run of 'leasehold lock' or leaselock.Lead fails. The metric reports up to 20 Leases that have at least 3 takeovers. If there are more such Leases, the minimum rises to 5 takeovers. Servers' identity Leases are not reported.",
		[]string{"lease"}, nil)
	expiredDesc = prometheus.NewDesc("leasehold_recently_expired_leases",
		"Leases that expired in the last 10 minutes, and either are still expired or have a new holder.", nil, nil)
	activeDesc = prometheus.NewDesc("leasehold_active_leases", "Leases that are currently held, plus those that expired recently (see leasehold_recently_expired_leases).", nil, nil)
)

// Metrics is the prometheus.Collector of a Monitor.
type Metrics struct {
	node    Node
	changes *prometheus.CounterVec
	started time.Time

	monitored *monitored

	mu        sync.Mutex // guards takeovers
	takeovers map[fsm.Key]takeovers

	scanning sync.Mutex // guards last
	last     census
}

// census is the result of a scan of all Leases. It is not changed afterwards.
type census struct {
	at              time.Time
	stored, expired map[string]int // by namespace
	series          []prometheus.Metric
}

// takeovers says until when the takeovers of one Lease count, as times since Metrics.started.
type takeovers struct {
	until        []time.Duration // ascending
	expiredUntil time.Duration   // for the last one from an expired holder
	created      uint64          // as fsm.Object.Created
}

func newMetrics(node Node, monitored *monitored) *Metrics {
	m := &Metrics{node: node, started: time.Now(), monitored: monitored, takeovers: make(map[fsm.Key]takeovers)}
	m.changes = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "leasehold_lease_holder_changes_total",
		Help: "Changes of a Lease's holder, by reason: acquired (had no holder), released, expired, replaced (taken before expiry), deleted, resumed (renewed after expiry) or unknown. Every node counts the whole cluster's changes, so do not sum over nodes.",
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
	key, now := c.Object.Key, time.Since(m.started)
	t, tracked := m.takeovers[key]
	if !tracked && len(m.takeovers) >= maxTracked {
		_, omitted := share(m.recent(1), keptTracked)
		for _, e := range omitted {
			delete(m.takeovers, e.key)
		}
	}
	t.created = c.Object.Created
	t.until = append(t.until[max(0, len(t.until)+1-maxTakeovers):], now+takeoverWindow)
	if c.reason == expired {
		t.expiredUntil = now + expiryWindow - max(0, wallclock.Now().Sub(c.previous.End()))
	}
	m.takeovers[key] = t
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

// recent forgets old takeovers, and returns the Leases that have at least the given number, which is their priority. The caller holds m.mu.
func (m *Metrics) recent(least int) (leases []entry) {
	now := time.Since(m.started)
	for key, t := range m.takeovers {
		old, _ := slices.BinarySearch(t.until, now)
		if count := len(t.until) - old; count == 0 {
			delete(m.takeovers, key)
		} else if count >= least {
			leases = append(leases, entry{key: key, created: t.created, priority: count})
		}
	}
	return leases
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
	m.mu.Lock()
	frequent := m.recent(minTakeovers)
	if len(frequent) > maxSeries {
		frequent, _ = share(m.recent(alertTakeovers), maxSeries)
	}
	m.mu.Unlock()
	for _, f := range frequent {
		// The etcd port accepts names that are no valid labels.
		if metric, err := prometheus.NewConstMetric(takeoversDesc, prometheus.GaugeValue, float64(f.priority), f.key.String()); err == nil {
			metrics <- metric
		}
	}
	for _, metric := range m.scan().series {
		metrics <- metric
	}
}

// CountLeases is for httpapi.Config, so that a scrape scans the Leases only once.
func (m *Metrics) CountLeases() (stored, expired map[string]int) {
	c := m.scan()
	return c.stored, c.expired
}

func (m *Metrics) scan() census {
	m.scanning.Lock()
	defer m.scanning.Unlock()
	if time.Since(m.last.at) < scanInterval {
		return m.last
	}
	m.mu.Lock()
	takenOver := maps.Clone(m.takeovers)
	m.mu.Unlock()
	maps.DeleteFunc(takenOver, func(_ fsm.Key, t takeovers) bool { return time.Since(m.started) >= t.expiredUntil })
	state, now, valid, recent := m.node.State(), wallclock.Now(), 0, len(takenOver)
	survey, stored, expired := m.monitored.survey(now), make(map[string]int), make(map[string]int)
	for object := range state.Scan(resource, "", "") {
		current := open(object)
		survey.add(object.Key, object.Created, &current)
		stored[object.Key.Namespace]++
		_, counted := takenOver[object.Key]
		clock := survey.clocks[object.Key]
		switch current.State(clock, now) {
		case leasestate.Free:
		case leasestate.Expired:
			expired[object.Key.Namespace]++
			if !counted && now.Add(clock.Ahead).Sub(current.End()) < expiryWindow {
				recent++
			}
		default:
			if !counted {
				valid++
			}
		}
	}
	series := append(survey.series(state),
		prometheus.MustNewConstMetric(activeDesc, prometheus.GaugeValue, float64(valid+recent)),
		prometheus.MustNewConstMetric(expiredDesc, prometheus.GaugeValue, float64(recent)))
	m.last = census{time.Now(), stored, expired, series}
	return m.last
}
