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
	terminated *prometheus.CounterVec // requests that got 429 or 504
	duration   *prometheus.HistogramVec
	sli        *prometheus.HistogramVec // request latency for service level indicators
	size       *prometheus.HistogramVec

	// series caches the metrics for each combination of labels, because a Prometheus lookup with eight labels is slow.
	series sync.Map // map[labels]*requestSeries
}

// labels are the label values of a request. Each comes from a fixed set, so that clients cannot cause unbounded cardinality.
type labels struct {
	verb, group, version, resource, subresource, scope, dryRun string
	code                                                       int
}

type requestSeries struct {
	requests   prometheus.Counter
	terminated prometheus.Counter // nil unless the code is 429 or 504
	duration   prometheus.Observer
	sli        prometheus.Observer // nil for dry runs
	size       prometheus.Observer
}

// requestLabels are the names of the labels that all request metrics share.
var requestLabels = []string{"verb", "group", "version", "resource", "subresource", "scope", "component"}

func newRequestMetrics() *requestMetrics {
	m := &requestMetrics{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "apiserver_request_total",
			Help: "Number of API requests.",
		}, append([]string{"code", "dry_run"}, requestLabels...)),
		terminated: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "apiserver_request_terminations_total",
			Help: "Requests that the server terminated to protect itself: too many at once (429), or timed out (504).",
		}, append([]string{"code"}, requestLabels...)),
		duration: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "apiserver_request_duration_seconds",
			Help:    "Request latency, from arrival to the last byte of the response; watches are excluded.",
			Buckets: []float64{0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30},
		}, append([]string{"code", "dry_run"}, requestLabels...)),
		sli: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "apiserver_request_sli_duration_seconds",
			Help: "Request latency for service level indicators, from arrival to the last byte of the response; watches and dry runs are excluded.",
			// These must be kube-apiserver's buckets, because its recording rules select buckets by their upper bounds.
			Buckets: []float64{0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1, 1.25, 1.5, 2, 3, 4, 5, 6, 8, 10, 15, 20, 30, 45, 60},
		}, requestLabels),
		size: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "apiserver_response_sizes",
			Help:    "Size of responses in bytes; watches are excluded.",
			Buckets: prometheus.ExponentialBuckets(1000, 10, 7),
		}, requestLabels),
	}
	m.initLeaseSeries()
	return m
}

func (m *requestMetrics) collectors() []prometheus.Collector {
	return []prometheus.Collector{m.requests, m.terminated, m.duration, m.sli, m.size}
}

// initLeaseSeries creates the series for common Lease requests at startup, with the value 0. Recording rules add these series up to compute an error budget,
// and in PromQL such a sum has no result if one of its series is missing.
func (m *requestMetrics) initLeaseSeries() {
	leases := labels{group: coordinationv1.GroupName, version: coordinationv1.SchemeGroupVersion.Version, resource: "leases"}
	for _, combination := range []struct {
		verb, scope string
		code        int
	}{
		{"get", "resource", http.StatusOK}, {"list", "namespace", http.StatusOK}, {"list", "cluster", http.StatusOK}, {"create", "resource", http.StatusCreated},
		{"update", "resource", http.StatusOK}, {"patch", "resource", http.StatusOK}, {"delete", "resource", http.StatusOK},
	} {
		key := leases
		key.verb, key.scope, key.code = combination.verb, combination.scope, combination.code
		m.seriesFor(key)
		for _, key.code = range []int{http.StatusInternalServerError, http.StatusServiceUnavailable, http.StatusGatewayTimeout} {
			m.requests.WithLabelValues(append([]string{strconv.Itoa(key.code), ""}, key.values()...)...)
		}
		for _, key.code = range []int{http.StatusTooManyRequests, http.StatusGatewayTimeout} {
			m.terminated.WithLabelValues(append([]string{strconv.Itoa(key.code)}, key.values()...)...)
		}
	}
}

func (m *requestMetrics) observe(q *request, w *recordingWriter, elapsed time.Duration) {
	series := m.seriesFor(q.labels(w.code))
	series.requests.Inc()
	if series.terminated != nil {
		series.terminated.Inc()
	}
	if q.verb == "watch" {
		return
	}
	seconds := elapsed.Seconds()
	series.duration.Observe(seconds)
	if series.sli != nil {
		series.sli.Observe(seconds)
	}
	series.size.Observe(float64(w.size))
}

func (m *requestMetrics) seriesFor(key labels) *requestSeries {
	if cached, ok := m.series.Load(key); ok {
		return cached.(*requestSeries)
	}
	code, commonLabels := strconv.Itoa(key.code), key.values()
	all := append([]string{code, key.dryRun}, commonLabels...)
	created := &requestSeries{
		requests: m.requests.WithLabelValues(all...),
		duration: m.duration.WithLabelValues(all...),
		size:     m.size.WithLabelValues(commonLabels...),
	}
	if key.dryRun == "" {
		created.sli = m.sli.WithLabelValues(commonLabels...)
	}
	if key.code == http.StatusTooManyRequests || key.code == http.StatusGatewayTimeout {
		created.terminated = m.terminated.WithLabelValues(append([]string{code}, commonLabels...)...)
	}
	cached, _ := m.series.LoadOrStore(key, created)
	return cached.(*requestSeries)
}

func (l labels) values() []string {
	return []string{metricVerb(l.verb), l.group, l.version, l.resource, l.subresource, l.scope, "apiserver"}
}

func (q *request) labels(code int) labels {
	key := labels{code: code, verb: "other"}
	// Use the verb "other" for unusual methods on non-resource paths. Discovery accepts any method, so clients could otherwise invent label values.
	if q.supported && (q.key.Resource != "" || q.http.Method == http.MethodGet || q.http.Method == http.MethodHead) {
		key.verb = q.verb
		if q.verb == "patch" && q.isApply() {
			key.verb = "apply"
		}
	}
	if q.supported && q.key.Resource != "" {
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

// scope returns the value of the scope label: whether the request is for one object, one namespace or the whole cluster.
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
