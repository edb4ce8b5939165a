package httpapi

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/utils/ptr"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/decide"
	"github.com/leasehold/leasehold/httpapi/lease"
)

const (
	// leasesEvery is how long a count of Leases is reused: counting reads all of them.
	leasesEvery = 15 * time.Second
	// mostNamespaces bounds the series: the namespaces with the most Leases have one each, the others share one.
	mostNamespaces = 100
	otherwise      = "(others)" // not a valid name of a namespace
)

// leaseMetrics counts the stored objects at each scrape: objects by resource, and Leases and expired Leases by namespace. A Lease is
// expired when it has a holder, and this node's clock has passed lease.End.
type leaseMetrics struct {
	store     interface{ State() *fsm.State }
	leases    *decide.Kind
	resources []string // group-qualified names, for the label
	names     []string // of the same resources in the store
	now       func() time.Time

	mu      sync.Mutex // guards what follows; held while counting, so that simultaneous scrapes share a count
	counted time.Time
	counts  []namespaceCount
}

type namespaceCount struct {
	namespace       string
	leases, expired int
}

var (
	objectsDesc = prometheus.NewDesc("apiserver_storage_objects", "Objects stored, by resource.", []string{"resource"}, nil)
	leasesDesc  = prometheus.NewDesc("leasehold_leases", "Leases stored, by namespace; counted at most every 15 s. The 100 largest namespaces have their own series, the others share one.", []string{"namespace"}, nil)
	expiredDesc = prometheus.NewDesc("leasehold_expired_leases", "Leases whose holder has neither renewed them in time nor released them, by namespace as in leasehold_leases.", []string{"namespace"}, nil)
)

func newLeaseMetrics(store interface{ State() *fsm.State }, kinds []*decide.Kind, now func() time.Time) *leaseMetrics {
	m := &leaseMetrics{store: store, now: now}
	for _, k := range kinds {
		if name := k.Resource.String(); !k.View && !slices.Contains(m.resources, name) {
			m.resources, m.names = append(m.resources, name), append(m.names, k.Resource.Resource)
		}
		if k.Resource.Resource == "leases" {
			m.leases = k
		}
	}
	return m
}

// Describe implements prometheus.Collector.
func (m *leaseMetrics) Describe(descs chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{objectsDesc, leasesDesc, expiredDesc} {
		descs <- desc
	}
}

// Collect implements prometheus.Collector.
func (m *leaseMetrics) Collect(metrics chan<- prometheus.Metric) {
	state := m.store.State()
	for i, resource := range m.resources {
		metrics <- prometheus.MustNewConstMetric(objectsDesc, prometheus.GaugeValue, float64(state.Count(m.names[i], "", "")), resource)
	}
	for _, c := range m.current(state) {
		metrics <- prometheus.MustNewConstMetric(leasesDesc, prometheus.GaugeValue, float64(c.leases), c.namespace)
		metrics <- prometheus.MustNewConstMetric(expiredDesc, prometheus.GaugeValue, float64(c.expired), c.namespace)
	}
}

// current returns the counts, at most leasesEvery old.
func (m *leaseMetrics) current(state *fsm.State) []namespaceCount {
	m.mu.Lock()
	defer m.mu.Unlock()
	if now := m.now(); m.counted.IsZero() || now.Sub(m.counted) >= leasesEvery {
		m.counted, m.counts = now, m.count(state, now)
	}
	return m.counts
}

// count relies on the order of the store: the Leases of a namespace follow one another.
func (m *leaseMetrics) count(state *fsm.State, now time.Time) []namespaceCount {
	var counts []namespaceCount
	for version := range state.Scan(m.leases.Resource.Resource, "", "") {
		if n := len(counts); n == 0 || counts[n-1].namespace != version.Key.Namespace {
			counts = append(counts, namespaceCount{namespace: version.Key.Namespace})
		}
		c := &counts[len(counts)-1]
		c.leases++
		if m.expired(version, now) {
			c.expired++
		}
	}
	if len(counts) <= mostNamespaces {
		return counts
	}
	slices.SortFunc(counts, func(a, b namespaceCount) int {
		return cmp.Or(cmp.Compare(b.leases, a.leases), cmp.Compare(a.namespace, b.namespace))
	})
	others := namespaceCount{namespace: otherwise}
	for _, c := range counts[mostNamespaces:] {
		others.leases += c.leases
		others.expired += c.expired
	}
	return append(slices.Clip(counts[:mostNamespaces]), others)
}

func (m *leaseMetrics) expired(version *fsm.Object, now time.Time) bool {
	object, err := m.leases.Open(version)
	if err != nil {
		return false
	}
	stored, ok := object.(*coordinationv1.Lease)
	if !ok || ptr.Deref(stored.Spec.HolderIdentity, "") == "" {
		return false
	}
	end, ends := lease.End(&stored.Spec)
	return ends && now.After(end)
}
