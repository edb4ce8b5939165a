package serve

import (
	"errors"
	"fmt"
	"net/url"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/spf13/pflag"
	"golang.org/x/time/rate"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/reload"
	"github.com/leasehold/leasehold/cmd/leasehold/kubeconfig"
	"github.com/leasehold/leasehold/httpapi/auth/delegated"
)

// AuthorizationConfig describes the Kubernetes cluster that is asked about actions which the node's own rules do not allow.
type AuthorizationConfig struct {
	// Kubeconfig names the cluster and the node's credentials there. Empty: none is asked.
	Kubeconfig string
	// AllowedTTL and DeniedTTL are how long its answers are cached.
	AllowedTTL, DeniedTTL time.Duration
}

func (c *AuthorizationConfig) register(flags *pflag.FlagSet) {
	flags.StringVar(&c.Kubeconfig, "authorization-kubeconfig", "",
		"kubeconfig of a Kubernetes cluster that authorizes, by SubjectAccessReview, requests that the local RBAC rules do not allow")
	flags.DurationVar(&c.AllowedTTL, "authorization-webhook-cache-authorized-ttl", 10*time.Second,
		"how long to cache authorized responses from the cluster in --authorization-kubeconfig")
	flags.DurationVar(&c.DeniedTTL, "authorization-webhook-cache-unauthorized-ttl", 10*time.Second,
		"how long to cache unauthorized responses from the cluster in --authorization-kubeconfig")
}

func (c *AuthorizationConfig) validate(found *faults) {
	if c.AllowedTTL < 0 {
		found.add("authorization-webhook-cache-authorized-ttl", "must not be negative, got %s", c.AllowedTTL)
	}
	if c.DeniedTTL < 0 {
		found.add("authorization-webhook-cache-unauthorized-ttl", "must not be negative, got %s", c.DeniedTTL)
	}
}

// addCluster adds the cluster's rights to the node's own. It does not contact the cluster.
func (who *identities) addCluster(config Config) error {
	seldom := rate.Sometimes{Interval: time.Minute}
	rights := &delegated.Rights{
		Rights:     who.rights,
		AllowedTTL: config.Authorization.AllowedTTL,
		DeniedTTL:  config.Authorization.DeniedTTL,
		MaxWaiting: max(1, config.MaxInFlight/4), // these wait before they are counted as in flight
		Answered:   who.reviews.succeed,
		Failed: func(err error) {
			who.reviews.fail(err)
			seldom.Do(func() {
				who.logger.Error("SubjectAccessReview to the cluster in --authorization-kubeconfig failed; requests that depend on it get 503", "error", err)
			})
		},
	}
	who.allRights = rights
	return who.add("authorization-kubeconfig", reload.Fixed(config.Authorization.Kubeconfig), func(files []reload.File) error {
		cluster, err := parseKubeconfig(files[0])
		if err == nil {
			who.rememberAddresses(cluster)
			err = rights.SetCluster(cluster)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", files[0].Path, err)
		}
		return nil
	})
}

// parseKubeconfig returns the current context of a file. Unlike client-go's loader, it never falls back to another cluster.
func parseKubeconfig(file reload.File) (*rest.Config, error) {
	config, err := kubeconfig.Parse(file.Path, file.Data)
	if err != nil {
		return nil, err
	}
	if err := kubeconfig.CheckFiles(config, ""); err != nil {
		return nil, err
	}
	cluster, err := clientcmd.NewNonInteractiveClientConfig(*config, "", &clientcmd.ConfigOverrides{}, nil).ClientConfig()
	if clientcmd.IsEmptyConfig(err) {
		return nil, errors.New("current-context is not set or does not refer to a cluster")
	}
	return cluster, err
}

// rememberAddresses makes new connections to the cluster independent of DNS, because a host that fails may run both a kube-apiserver and
// a DNS server. It requires verified TLS: a remembered address may belong to another host by now, which could allow every request.
func (who *identities) rememberAddresses(cluster *rest.Config) {
	if server, err := url.Parse(cluster.Host); err == nil && server.Scheme == "https" && !cluster.Insecure {
		cluster.Dial, who.clusterHost = who.clusterDialer.DialContext, server.Hostname()
	}
}

// failureTold is how long the status tells of a failed review. A later success does not end that: only some reviews may fail.
const failureTold = time.Minute

var reviewsTotal = prometheus.NewDesc("leasehold_authorization_reviews_total",
	"SubjectAccessReviews sent to the cluster in --authorization-kubeconfig after a cache miss, by result: answered or failed (503).",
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
