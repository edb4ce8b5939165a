package proxy

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/leasehold/leasehold/cmd/internal/printable"
)

var (
	upMetric = prometheus.NewDesc("leasehold_proxy_backend_up",
		"1 if the node reports that it is ready. Absent while health checks are paused (--idle-checks=false).", []string{"backend"}, nil)
	successMetric = prometheus.NewDesc("leasehold_proxy_backend_last_success_timestamp_seconds",
		"Unix time at which the node last reported ready; 0 if it never has. Absent while health checks are paused (--idle-checks=false).", []string{"backend"}, nil)
	openMetric = prometheus.NewDesc("leasehold_proxy_connections",
		"Client connections that are open to the node.", []string{"backend"}, nil)
	takenMetric = prometheus.NewDesc("leasehold_proxy_connections_total",
		"Client connections forwarded to the node.", []string{"backend"}, nil)
	handshakesMetric = prometheus.NewDesc("leasehold_proxy_handshakes_failed_total",
		"Client connections to the node that closed before their TLS handshake succeeded.", []string{"backend"}, nil)
	failedMetric = prometheus.NewDesc("leasehold_proxy_connections_failed_total",
		"Client connections that were closed because no node was ready.", nil, nil)
	limitMetric = prometheus.NewDesc("leasehold_proxy_connections_limit",
		"Maximum client connections: --max-connections, or fewer if the open file limit is too low.", nil, nil)
	fullMetric = prometheus.NewDesc("leasehold_proxy_connections_over_limit_total",
		"Client connections that arrived while the proxy was at its limit.", nil, nil)
	evictedMetric = prometheus.NewDesc("leasehold_proxy_connections_evicted_total",
		"Client connections that were closed to make room for new ones.", nil, nil)
)

// Describe implements prometheus.Collector.
func (p *Proxy) Describe(descs chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{upMetric, successMetric, openMetric, takenMetric, handshakesMetric, failedMetric, limitMetric, fullMetric, evictedMetric} {
		descs <- desc
	}
}

// Collect implements prometheus.Collector.
func (p *Proxy) Collect(metrics chan<- prometheus.Metric) {
	for _, b := range p.backends.all() {
		b.mu.Lock()
		up, success, open, taken, failed := 0.0, 0.0, len(b.open), b.taken, b.failed
		if b.condition == ready {
			up = 1
		}
		if !b.success.IsZero() {
			success = float64(b.success.UnixMilli()) / 1000
		}
		b.mu.Unlock()
		if !p.backends.idle.Load() { // an idle proxy does not know, and a 0 would raise an alert
			metrics <- prometheus.MustNewConstMetric(upMetric, prometheus.GaugeValue, up, b.address)
			metrics <- prometheus.MustNewConstMetric(successMetric, prometheus.GaugeValue, success, b.address)
		}
		metrics <- prometheus.MustNewConstMetric(openMetric, prometheus.GaugeValue, float64(open), b.address)
		metrics <- prometheus.MustNewConstMetric(takenMetric, prometheus.CounterValue, float64(taken), b.address)
		metrics <- prometheus.MustNewConstMetric(handshakesMetric, prometheus.CounterValue, float64(failed), b.address)
	}
	metrics <- prometheus.MustNewConstMetric(failedMetric, prometheus.CounterValue, float64(p.failed.Load()))
	metrics <- prometheus.MustNewConstMetric(limitMetric, prometheus.GaugeValue, float64(p.config.MaxConnections))
	metrics <- prometheus.MustNewConstMetric(fullMetric, prometheus.CounterValue, float64(p.clients.full.Load()))
	metrics <- prometheus.MustNewConstMetric(evictedMetric, prometheus.CounterValue, float64(p.clients.evicted.Load()))
}

// Handler answers GET /livez, /readyz and /metrics. It registers the balancer's metrics with registry. The balancer is ready if a node
// is.
func (p *Proxy) Handler(registry *prometheus.Registry) (http.Handler, error) {
	if err := registry.Register(p); err != nil {
		return nil, err
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) {
		defer p.checker.use()()
		if p.config.idleAfter > 0 {
			p.backends.awaitReady(r.Context())
		}
		if away := p.backends.away(); len(away) == len(p.backends.all()) {
			http.Error(w, "no backend is ready\n"+strings.Join(away, "\n"), http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, "ok")
	})
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{MaxRequestsInFlight: 4}))
	return mux, nil
}

// awaitReady gives health checks that may have just resumed the time to find a ready node.
func (s *backends) awaitReady(ctx context.Context) {
	if b, changed := s.pick(""); b == nil {
		select {
		case <-changed:
		case <-ctx.Done():
		case <-time.After(s.config.Timeout):
		}
	}
}

// away returns a line for each node that is not ready.
func (s *backends) away() (lines []string) {
	for _, b := range s.all() {
		b.mu.Lock()
		if b.condition != ready {
			lines = append(lines, strings.TrimSpace(fmt.Sprintf("%s is %s: %s", b.address, b.condition, printable.Line(b.why))))
		}
		b.mu.Unlock()
	}
	return lines
}
