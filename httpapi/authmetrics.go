package httpapi

import (
	"errors"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/httpapi/auth"
	"github.com/leasehold/leasehold/httpapi/internal/clientcert"
)

// authMetrics counts and times authentication and authorization attempts by result, as kube-apiserver does.
type authMetrics struct {
	collectors                                 []prometheus.Collector
	success, noCredentials, invalidCredentials resultMetrics // results of authentication
	revoked                                    resultMetrics // authentication with a revoked certificate
	allowed, forbidden                         resultMetrics // results of authorization
	certExpiry                                 prometheus.Histogram
}

// resultMetrics contains the counter and the histogram for one value of the result label.
type resultMetrics struct {
	attempts prometheus.Counter
	duration prometheus.Observer
}

func (o *resultMetrics) observe(duration time.Duration) {
	o.attempts.Inc()
	o.duration.Observe(duration.Seconds())
}

func newAuthMetrics() *authMetrics {
	counter := func(name, help string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, []string{"result"})
	}
	histogram := func(name, help string) *prometheus.HistogramVec {
		return prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: name, Help: help, Buckets: prometheus.ExponentialBuckets(0.001, 2, 15)}, []string{"result"})
	}
	authnAttempts := counter("authentication_attempts",
		"Authentication attempts by result: success (including allowed anonymous requests), failure (no credentials), error (invalid credentials) "+
			"or revoked (revoked certificate).")
	authnDuration := histogram("authentication_duration_seconds", "Time to authenticate a request.")
	authzAttempts := counter("authorization_attempts_total", "Authorization decisions, by result: allowed or no-opinion. The result is no-opinion if no role grants the permission (403) or a SubjectAccessReview failed (503).")
	authzDuration := histogram("authorization_duration_seconds", "Time to authorize a request.")
	forResult := func(attempts *prometheus.CounterVec, duration *prometheus.HistogramVec, result string) resultMetrics {
		return resultMetrics{attempts.WithLabelValues(result), duration.WithLabelValues(result)}
	}
	const hour = 3600
	certExpiry := prometheus.NewHistogram(prometheus.HistogramOpts{
		Name: "apiserver_client_certificate_expiration_seconds", Help: "Remaining lifetime of the client certificate that came with a request.",
		Buckets: []float64{0, hour / 2, hour, 2 * hour, 6 * hour, 12 * hour, 24 * hour, 48 * hour, 96 * hour, 168 * hour, 720 * hour, 2160 * hour, 4320 * hour, 8640 * hour},
	})
	return &authMetrics{
		collectors: []prometheus.Collector{authnAttempts, authnDuration, authzAttempts, authzDuration, certExpiry}, certExpiry: certExpiry,
		success: forResult(authnAttempts, authnDuration, "success"), noCredentials: forResult(authnAttempts, authnDuration, "failure"),
		invalidCredentials: forResult(authnAttempts, authnDuration, "error"), revoked: forResult(authnAttempts, authnDuration, "revoked"),
		allowed:   forResult(authzAttempts, authzDuration, "allowed"),
		forbidden: forResult(authzAttempts, authzDuration, "no-opinion"), // kube-apiserver's label if no RBAC rule matches; RBAC never yields "denied"
	}
}

func (a *authMetrics) observeAuthentication(r *http.Request, accepted bool, err error, start time.Time) {
	duration := time.Since(start)
	a.observeCertExpiry(r, start)
	switch {
	case errors.Is(err, clientcert.ErrRevoked):
		a.revoked.observe(duration)
	case err != nil:
		a.invalidCredentials.observe(duration)
	case !accepted:
		a.noCredentials.observe(duration)
	default:
		a.success.observe(duration)
	}
}

// observeCertExpiry records the remaining lifetime of the request's client certificate, whether or not the certificate is accepted.
func (a *authMetrics) observeCertExpiry(r *http.Request, now time.Time) {
	if r.TLS != nil && len(r.TLS.PeerCertificates) > 0 {
		a.certExpiry.Observe(r.TLS.PeerCertificates[0].NotAfter.Sub(now).Seconds())
	}
}

// observeAuthorization records one authorization decision. A request that is rejected for missing credentials is not counted.
func (a *authMetrics) observeAuthorization(err error, duration time.Duration) {
	switch {
	case err == nil:
		a.allowed.observe(duration)
	case !errors.Is(err, auth.ErrUnauthenticated):
		a.forbidden.observe(duration)
	}
}
