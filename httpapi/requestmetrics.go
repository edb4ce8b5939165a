package httpapi

import (
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	coordinationv1 "k8s.io/api/coordination/v1"
)

// requestMetrics counts and times requests with the names, labels and meaning that k8s.io/apiserver/pkg/endpoints/metrics gives them.
type requestMetrics struct {
	requests   *prometheus.CounterVec
	terminated *prometheus.CounterVec
	duration   *prometheus.HistogramVec
	sli        *prometheus.HistogramVec
	size       *prometheus.HistogramVec

	// series holds the metrics of each labels value that has been seen: looking one up in a vector by eight labels
	// costs more than all of routing.
	series sync.Map // labels to *series
}

// labels are the label values of a request. All are from closed sets, so that clients cannot create any number of series.
type labels struct {
	verb, group, version, resource, subresource, scope, dryRun string
	code                                                       int
}

type series struct {
	requests   prometheus.Counter
	terminated prometheus.Counter // nil unless the code says that the server gave up the request
	duration   prometheus.Observer
	sli        prometheus.Observer // nil for dry runs
	size       prometheus.Observer
}

// requestLabels are the labels that all metrics of requests have.
var requestLabels = []string{"verb", "group", "version", "resource", "subresource", "scope", "component"}

func newRequestMetrics() *requestMetrics {
	m := &requestMetrics{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "apiserver_request_total",
			Help: "Requests by verb, dry run value, group, version, resource, scope, component and HTTP response code.",
		}, append([]string{"code", "dry_run"}, requestLabels...)),
		terminated: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "apiserver_request_terminations_total",
			Help: "Requests that the server terminated to protect itself: too many at once (429), or timed out (504).",
		}, append([]string{"code"}, requestLabels...)),
		duration: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "apiserver_request_duration_seconds",
			Help:    "Request latency, from arrival to the last byte of the response, in seconds; watches are excluded.",
			Buckets: []float64{0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30},
		}, append([]string{"code", "dry_run"}, requestLabels...)),
		sli: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "apiserver_request_sli_duration_seconds",
			Help: "Request latency for service level indicators, from arrival to the last byte of the response, in seconds; watches and dry runs are excluded.",
			// The same as kube-apiserver's: rules select single buckets by their bounds.
			Buckets: []float64{0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1, 1.25, 1.5, 2, 3, 4, 5, 6, 8, 10, 15, 20, 30, 45, 60},
		}, requestLabels),
		size: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "apiserver_response_sizes",
			Help:    "Size of responses in bytes; watches are excluded.",
			Buckets: prometheus.ExponentialBuckets(1000, 10, 7),
		}, requestLabels),
	}
	m.prepare()
	return m
}

func (m *requestMetrics) collectors() []prometheus.Collector {
	return []prometheus.Collector{m.requests, m.terminated, m.duration, m.sli, m.size}
}

// prepare creates the series of Leases that recording rules add up. In PromQL a sum with a missing term is missing too: a cluster without
// any list, or without any error, would have no error budget.
func (m *requestMetrics) prepare() {
	leases := labels{group: coordinationv1.GroupName, version: coordinationv1.SchemeGroupVersion.Version, resource: "leases"}
	for _, one := range []struct {
		verb, scope string
		code        int
	}{
		{"get", "resource", http.StatusOK}, {"list", "namespace", http.StatusOK}, {"list", "cluster", http.StatusOK}, {"create", "resource", http.StatusCreated},
		{"update", "resource", http.StatusOK}, {"patch", "resource", http.StatusOK}, {"delete", "resource", http.StatusOK},
	} {
		key := leases
		key.verb, key.scope, key.code = one.verb, one.scope, one.code
		m.of(key)
		for _, key.code = range []int{http.StatusInternalServerError, http.StatusServiceUnavailable, http.StatusGatewayTimeout} {
			m.requests.WithLabelValues(append([]string{strconv.Itoa(key.code), ""}, key.values()...)...)
		}
		for _, key.code = range []int{http.StatusTooManyRequests, http.StatusGatewayTimeout} {
			m.terminated.WithLabelValues(append([]string{strconv.Itoa(key.code)}, key.values()...)...)
		}
	}
}

// observe counts a request that was answered.
func (m *requestMetrics) observe(q *request, w *writer, elapsed time.Duration) {
	one := m.of(q.labels(w.code))
	one.requests.Inc()
	if one.terminated != nil {
		one.terminated.Inc()
	}
	if q.verb == "watch" {
		return
	}
	seconds := elapsed.Seconds()
	one.duration.Observe(seconds)
	if one.sli != nil {
		one.sli.Observe(seconds)
	}
	one.size.Observe(float64(w.size))
}

func (m *requestMetrics) of(key labels) *series {
	if kept, ok := m.series.Load(key); ok {
		return kept.(*series)
	}
	code, rest := strconv.Itoa(key.code), key.values()
	all := append([]string{code, key.dryRun}, rest...)
	made := &series{
		requests: m.requests.WithLabelValues(all...),
		duration: m.duration.WithLabelValues(all...),
		size:     m.size.WithLabelValues(rest...),
	}
	if key.dryRun == "" {
		made.sli = m.sli.WithLabelValues(rest...)
	}
	if key.code == http.StatusTooManyRequests || key.code == http.StatusGatewayTimeout {
		made.terminated = m.terminated.WithLabelValues(append([]string{code}, rest...)...)
	}
	kept, _ := m.series.LoadOrStore(key, made)
	return kept.(*series)
}

// values returns the values of requestLabels.
func (l labels) values() []string {
	return []string{metricVerb(l.verb), l.group, l.version, l.resource, l.subresource, l.scope, "apiserver"}
}

func (q *request) labels(code int) labels {
	key := labels{code: code, verb: "other"}
	// Discovery answers any method, also one that a client made up.
	if q.known && (q.key.Resource != "" || q.http.Method == http.MethodGet || q.http.Method == http.MethodHead) {
		key.verb = q.verb
		if q.verb == "patch" && q.isApply() {
			key.verb = "apply"
		}
	}
	if q.known && q.key.Resource != "" {
		key.group, key.version, key.resource, key.subresource = q.group, q.version, q.key.Resource, q.subresource
		key.scope = q.scope()
		if values := q.query["dryRun"]; len(values) > 0 {
			key.dryRun = "All"
			for _, value := range values {
				if value != "All" {
					key.dryRun = "invalid"
				}
			}
		}
	}
	return key
}

// scope tells whether a request is about one object, a namespace's or all.
func (q *request) scope() string {
	switch {
	case q.key.Name != "" || q.verb == "create":
		return "resource"
	case q.key.Namespace != "":
		return "namespace"
	}
	return "cluster"
}

// metricVerb returns kube-apiserver's name for a verb in its metrics: mostly the HTTP method.
func metricVerb(verb string) string {
	switch verb {
	case "create":
		return http.MethodPost
	case "update":
		return http.MethodPut
	case "deletecollection":
		return http.MethodDelete
	case "head":
		return http.MethodGet
	case "other":
		return verb
	}
	return strings.ToUpper(verb)
}
