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

	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
	"github.com/leasehold/leasehold/cmd/internal/reload"
	"github.com/leasehold/leasehold/httpapi/auth/delegated"
)

// AuthorizationConfig describes the Kubernetes cluster to which the node sends a SubjectAccessReview when local RBAC does not allow a request.
type AuthorizationConfig struct {
	// Kubeconfig is the path of the kubeconfig for that cluster. If it is empty, only the local RBAC rules apply.
	Kubeconfig string
	// AllowedTTL and DeniedTTL are how long the results of SubjectAccessReviews are cached.
	AllowedTTL, DeniedTTL time.Duration
}

func (c *AuthorizationConfig) register(flags *pflag.FlagSet) {
	flags.StringVar(&c.Kubeconfig, "authorization-kubeconfig", "",
		"kubeconfig of a Kubernetes cluster to delegate authorization to; if the local RBAC rules do not allow a request, the node sends that cluster a SubjectAccessReview")
	flags.DurationVar(&c.AllowedTTL, "authorization-webhook-cache-authorized-ttl", 10*time.Second,
		"how long to cache 'authorized' responses from the cluster in --authorization-kubeconfig")
	flags.DurationVar(&c.DeniedTTL, "authorization-webhook-cache-unauthorized-ttl", 10*time.Second,
		"how long to cache 'unauthorized' responses from the cluster in --authorization-kubeconfig")
}

func (c *AuthorizationConfig) validate(errs *faults) {
	if c.AllowedTTL < 0 {
		errs.add("authorization-webhook-cache-authorized-ttl", "must not be negative, got %s", c.AllowedTTL)
	}
	if c.DeniedTTL < 0 {
		errs.add("authorization-webhook-cache-unauthorized-ttl", "must not be negative, got %s", c.DeniedTTL)
	}
}

// addDelegatedAuthorization makes the node send a SubjectAccessReview when local RBAC denies a request. It does not contact the cluster yet.
func (ac *accessControl) addDelegatedAuthorization(config Config) error {
	logLimit := rate.Sometimes{Interval: time.Minute}
	authorizer := &delegated.Rights{
		Rights:     ac.localRBAC,
		AllowedTTL: config.Authorization.AllowedTTL,
		DeniedTTL:  config.Authorization.DeniedTTL,
		// Limit the requests that wait for a SubjectAccessReview. MaxInFlight does not cover them, because it applies only after authorization.
		MaxWaiting: max(1, config.MaxInFlight/4),
		Answered:   ac.accessReviews.recordSuccess,
		Failed: func(err error) {
			ac.accessReviews.recordFailure(err)
			logLimit.Do(func() {
				ac.logger.Error("SubjectAccessReview to the cluster in --authorization-kubeconfig failed; returning 503 for requests that local RBAC does not allow", "error", err)
			})
		},
	}
	ac.permissions = authorizer
	return ac.watchFiles("authorization-kubeconfig", reload.Fixed(config.Authorization.Kubeconfig), func(files []reload.File) error {
		cluster, err := parseKubeconfig(files[0])
		if err == nil {
			ac.useCachingDialer(cluster)
			err = authorizer.SetCluster(cluster)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", files[0].Path, err)
		}
		return nil
	})
}

// parseKubeconfig returns the client configuration of a kubeconfig's current context. Unlike client-go's loader, it never falls back to defaults.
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

// useCachingDialer makes the client cache kube-apiserver's IP addresses, so that it can reconnect while DNS is down. It does so only if the
// server's TLS certificate is verified: a cached address may have been reassigned to another host, which could then authorize any request.
func (ac *accessControl) useCachingDialer(cluster *rest.Config) {
	if server, err := url.Parse(cluster.Host); err == nil && server.Scheme == "https" && !cluster.Insecure {
		cluster.Dial, ac.clusterHost = ac.clusterDialer.DialContext, server.Hostname()
	}
}

// reviewFailureRetention is how long the node status shows a failed SubjectAccessReview, even if later ones succeed.
const reviewFailureRetention = time.Minute

var reviewsTotal = prometheus.NewDesc("leasehold_authorization_reviews_total",
	"SubjectAccessReviews sent to the cluster in --authorization-kubeconfig after a cache miss, by result: answered (allowed or denied) or failed (the client got 503).",
	[]string{"result"}, nil)

// accessReviewStats counts the SubjectAccessReviews sent to the cluster in --authorization-kubeconfig, and stores the last failure.
type accessReviewStats struct {
	mu                sync.Mutex // guards the fields below
	succeeded, failed float64
	lastFailure       time.Time
	cause             error
}

func (r *accessReviewStats) recordSuccess() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.succeeded++
}

func (r *accessReviewStats) recordFailure(cause error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failed++
	r.lastFailure, r.cause = time.Now(), cause
}

// recentFailure returns the cause of the last failure, or "" if none is recent.
func (r *accessReviewStats) recentFailure(now time.Time) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.cause == nil || now.Sub(r.lastFailure) > reviewFailureRetention {
		return ""
	}
	return r.cause.Error()
}

func (r *accessReviewStats) collect(metrics chan<- prometheus.Metric) {
	r.mu.Lock()
	succeeded, failed := r.succeeded, r.failed
	r.mu.Unlock()
	metrics <- prometheus.MustNewConstMetric(reviewsTotal, prometheus.CounterValue, succeeded, "answered")
	metrics <- prometheus.MustNewConstMetric(reviewsTotal, prometheus.CounterValue, failed, "failed")
}
