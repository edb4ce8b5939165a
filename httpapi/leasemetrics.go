package httpapi

import (
	"cmp"
	"maps"
	"slices"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"
	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/utils/ptr"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/decide"
	"github.com/leasehold/leasehold/httpapi/kinds/lease"
	"github.com/leasehold/leasehold/httpapi/wallclock"
)

const (
	// maxNamespaceSeries limits metric cardinality. It is how many namespaces (those with the most Leases) get their own series. The rest share one.
	maxNamespaceSeries   = 100
	otherNamespacesLabel = "(others)" // cannot collide with a real namespace name
)

// leaseMetrics reports the stored objects by resource, and Leases and expired Leases by namespace.
type leaseMetrics struct {
	store     interface{ State() *fsm.State }
	count     func() (stored, expired map[string]int) // returns the number of stored and expired Leases, by namespace
	resources map[string]string                       // maps the metric's resource label (with API group) to the resource name in the store
}

var (
	objectsDesc = prometheus.NewDesc("apiserver_storage_objects", "Objects stored, by resource.", []string{"resource"}, nil)
	leasesDesc  = prometheus.NewDesc("leasehold_leases", "Leases stored, by namespace. The 100 largest namespaces each have a series; all others share one.", []string{"namespace"}, nil)
	expiredDesc = prometheus.NewDesc("leasehold_expired_leases", "Expired Leases that still name a holder, by namespace. Namespaces are grouped as in leasehold_leases.", []string{"namespace"}, nil)
)

func newLeaseMetrics(store interface{ State() *fsm.State }, kinds []*decide.Kind, count func() (stored, expired map[string]int)) *leaseMetrics {
	m := &leaseMetrics{store: store, count: count, resources: make(map[string]string)}
	if count == nil {
		m.count = m.countByDecoding
	}
	for _, k := range kinds {
		if !k.View {
			m.resources[k.Resource.String()] = k.Resource.Resource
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
	for label, resource := range m.resources {
		metrics <- prometheus.MustNewConstMetric(objectsDesc, prometheus.GaugeValue, float64(state.Count(resource, "", "")), label)
	}
	stored, expired := m.count()
	largest := slices.SortedFunc(maps.Keys(stored), func(a, b string) int { return cmp.Or(stored[b]-stored[a], cmp.Compare(a, b)) })
	for desc, counts := range map[*prometheus.Desc]map[string]int{leasesDesc: stored, expiredDesc: expired} {
		series := make(map[string]int)
		for i, namespace := range largest {
			if i < maxNamespaceSeries && utf8.ValidString(namespace) { // Prometheus rejects other labels
				series[namespace] += counts[namespace]
			} else {
				series[otherNamespacesLabel] += counts[namespace]
			}
		}
		for namespace, count := range series {
			metrics <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, float64(count), namespace)
		}
	}
}

// countByDecoding counts the stored and the expired Leases by namespace, by decoding every Lease. It is used if Config.CountLeases is nil.
func (m *leaseMetrics) countByDecoding() (stored, expired map[string]int) {
	stored, expired, now := make(map[string]int), make(map[string]int), wallclock.Now()
	for object := range m.store.State().Scan("leases", "", "") {
		stored[object.Key.Namespace]++
		var current coordinationv1.Lease
		held := current.Unmarshal(object.Data) == nil && ptr.Deref(current.Spec.HolderIdentity, "") != ""
		if expiry, expires := lease.End(&current.Spec); held && expires && now.After(expiry) {
			expired[object.Key.Namespace]++
		}
	}
	return stored, expired
}
