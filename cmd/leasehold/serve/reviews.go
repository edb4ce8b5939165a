package serve

import (
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// failureTold is how long the status tells of a failed review. A later success does not end that: only some reviews may fail.
const failureTold = time.Minute

var reviewsTotal = prometheus.NewDesc("leasehold_authorization_reviews_total",
	"Questions about rights that the cache could not answer, by result: answered by the cluster of --authorization-kubeconfig, or failed (503).",
	[]string{"result"}, nil)

// reviews records how the cluster of --authorization-kubeconfig answers.
type reviews struct {
	mu               sync.Mutex // guards what follows
	answered, failed float64
	lastFailure      time.Time
	cause            error
}

func (r *reviews) succeed() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.answered++
}

func (r *reviews) fail(cause error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failed++
	r.lastFailure, r.cause = time.Now(), cause
}

// failure returns the cause of the last failure, or "" if none is recent.
func (r *reviews) failure(now time.Time) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.cause == nil || now.Sub(r.lastFailure) > failureTold {
		return ""
	}
	return r.cause.Error()
}

func (r *reviews) collect(metrics chan<- prometheus.Metric) {
	r.mu.Lock()
	answered, failed := r.answered, r.failed
	r.mu.Unlock()
	metrics <- prometheus.MustNewConstMetric(reviewsTotal, prometheus.CounterValue, answered, "answered")
	metrics <- prometheus.MustNewConstMetric(reviewsTotal, prometheus.CounterValue, failed, "failed")
}
