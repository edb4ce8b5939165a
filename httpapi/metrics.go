package httpapi

import (
	"net/http"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/leasehold/leasehold/cluster/changefeed"
)

// metrics contains the API's metrics. They have kube-apiserver's names, so that its dashboards, recording rules and alerts work here.
type metrics struct {
	handler  http.Handler
	requests *requestMetrics
	events   *prometheus.CounterVec
	watches  *prometheus.GaugeVec
	auth     *authMetrics
}

// newMetrics registers the API's metrics. It also registers the changefeed.Dispatcher, process and Go collectors unless they are already registered.
func newMetrics(registry *prometheus.Registry, l *limits, watchDispatcher *changefeed.Dispatcher) (*metrics, error) {
	m := &metrics{
		handler:  promhttp.HandlerFor(registry, promhttp.HandlerOpts{}),
		requests: newRequestMetrics(),
		events: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "apiserver_watch_events_total", Help: "Events sent to watches, bookmarks included.",
		}, []string{"group", "version", "resource"}),
		watches: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "apiserver_longrunning_requests", Help: "Watches that are open.",
		}, requestLabels),
		auth: newAuthMetrics(),
	}
	inFlight := func(kind string, count func() float64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "apiserver_current_inflight_requests", Help: "Requests in progress, by kind (mutating or readOnly), excluding watches.",
			ConstLabels: prometheus.Labels{"request_kind": kind},
		}, count)
	}
	mutating := inFlight("mutating", func() float64 { return float64(l.mutatingInFlight.Load()) })
	readOnly := inFlight("readOnly", func() float64 { return float64(l.readOnlyInFlight.Load()) })
	for _, collector := range append(slices.Concat(m.auth.collectors, m.requests.collectors()), m.events, m.watches, mutating, readOnly, l.rejectionReport) {
		if err := registry.Register(collector); err != nil {
			return nil, err
		}
	}
	for _, collector := range []prometheus.Collector{
		watchDispatcher, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
	} {
		if err := registry.Register(collector); err != nil && !isRegistered(err) {
			return nil, err
		}
	}
	return m, nil
}

func isRegistered(err error) bool {
	_, registered := err.(prometheus.AlreadyRegisteredError)
	return registered
}

// observe logs a completed request and records its metrics. It also reports a request for Leases to Config.Responded.
func (s *server) observe(q *request, w *recordingWriter) {
	elapsed := time.Since(q.arrived)
	if s.logger.IsDebug() {
		s.logger.Debug("request completed", "method", q.http.Method, "path", q.http.URL.Path, "code", w.code, "took", elapsed)
	}
	s.metrics.requests.observe(q, w, elapsed)
	s.reportLeaseResponse(q, w.code)
}

// metricsEndpoint is the endpoint for /metrics. Its requests are limited by maxScrapes instead of Config.MaxInFlight.
func (s *server) metricsEndpoint(info requestInfo, r *http.Request, vars map[string]string) requestInfo {
	info.isScrape = true
	return onlyMethod(http.MethodGet, s.serveMetrics)(info, r, vars)
}

func (s *server) serveMetrics(q *request) (*response, error) {
	return &response{code: http.StatusOK, stream: func(w http.ResponseWriter) { s.metrics.handler.ServeHTTP(w, q.http) }}, nil
}
