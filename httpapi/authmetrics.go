package httpapi

import (
	"errors"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/httpapi/auth"
	"github.com/leasehold/leasehold/httpapi/internal/clientcert"
)

// attempts counts and times authentications and authorizations by their outcome, as kube-apiserver does.
type attempts struct {
	all                      []prometheus.Collector
	success, failure, faulty outcome // of authentication
	revoked                  outcome // likewise
	allowed, refused         outcome // of authorization
	certificates             prometheus.Histogram
}

// outcome holds the metrics of one result.
type outcome struct {
	times prometheus.Counter
	took  prometheus.Observer
}

func (o *outcome) count(took time.Duration) {
	o.times.Inc()
	o.took.Observe(took.Seconds())
}

func newAttempts() *attempts {
	counter := func(name, help string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, []string{"result"})
	}
	histogram := func(name, help string) *prometheus.HistogramVec {
		return prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: name, Help: help, Buckets: prometheus.ExponentialBuckets(0.001, 2, 15)}, []string{"result"})
	}
	who := counter("authentication_attempts",
		"Authentications by result: success, which includes accepted anonymous requests; failure without credentials; error with invalid ones; "+
			"revoked with a revoked certificate.")
	whoTook := histogram("authentication_duration_seconds", "Time to authenticate a request.")
	may := counter("authorization_attempts_total", "Authorizations by result: allowed, or no-opinion if no role grants the permission (403) or a SubjectAccessReview failed (503).")
	mayTook := histogram("authorization_duration_seconds", "Time to authorize a request.")
	of := func(times *prometheus.CounterVec, took *prometheus.HistogramVec, result string) outcome {
		return outcome{times.WithLabelValues(result), took.WithLabelValues(result)}
	}
	const hour = 3600
	certificates := prometheus.NewHistogram(prometheus.HistogramOpts{
		Name: "apiserver_client_certificate_expiration_seconds", Help: "Remaining lifetime of the client certificate that came with a request, in seconds.",
		Buckets: []float64{0, hour / 2, hour, 2 * hour, 6 * hour, 12 * hour, 24 * hour, 48 * hour, 96 * hour, 168 * hour, 720 * hour, 2160 * hour, 4320 * hour, 8640 * hour},
	})
	return &attempts{
		all: []prometheus.Collector{who, whoTook, may, mayTook, certificates}, certificates: certificates,
		success: of(who, whoTook, "success"), failure: of(who, whoTook, "failure"), faulty: of(who, whoTook, "error"),
		revoked: of(who, whoTook, "revoked"),
		allowed: of(may, mayTook, "allowed"),
		refused: of(may, mayTook, "no-opinion"), // RBAC can only allow, so kube-apiserver's result "denied" does not occur
	}
}

// authenticated counts one authentication.
func (a *attempts) authenticated(r *http.Request, letIn bool, err error, began time.Time) {
	took := time.Since(began)
	a.certificate(r, began)
	switch {
	case errors.Is(err, clientcert.ErrRevoked):
		a.revoked.count(took)
	case err != nil:
		a.faulty.count(took)
	case !letIn:
		a.failure.count(took)
	default:
		a.success.count(took)
	}
}

// certificate notes how long the client certificate of a request is still valid, whether or not it is accepted.
func (a *attempts) certificate(r *http.Request, now time.Time) {
	if r.TLS != nil && len(r.TLS.PeerCertificates) > 0 {
		a.certificates.Observe(r.TLS.PeerCertificates[0].NotAfter.Sub(now).Seconds())
	}
}

// authorized counts one decision. A request that is rejected for missing credentials is not counted.
func (a *attempts) authorized(err error, took time.Duration) {
	switch {
	case err == nil:
		a.allowed.count(took)
	case !errors.Is(err, auth.ErrUnauthenticated):
		a.refused.count(took)
	}
}
