package delegated

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	"golang.org/x/time/rate"
	authorizationv1 "k8s.io/api/authorization/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/util/cache"
	"k8s.io/apiserver/pkg/util/webhook"
	"k8s.io/client-go/rest"
)

// The values of kube-apiserver's webhook authorizer.
const (
	cachedAnswers = 8192
	firstRetry    = 500 * time.Millisecond
)

var errNoAnswer = errors.New("timed out waiting for a response to the SubjectAccessReview")

type (
	digest = [sha256.Size]byte                         // of a review's spec
	answer = authorizationv1.SubjectAccessReviewStatus // shared, so read only
)

// reviewer sends SubjectAccessReviews to one cluster. The webhook authorizer of k8s.io/apiserver would link all Kubernetes types.
type reviewer struct {
	client                *webhook.GenericWebhook
	answers               *cache.LRUExpireCache // by digest
	allowedTTL, deniedTTL time.Duration
	underWay              flights
	rechecks              rechecks
}

func newReviewer(config *rest.Config, allowedTTL, deniedTTL time.Duration) (*reviewer, error) {
	scheme := runtime.NewScheme()
	if err := authorizationv1.AddToScheme(scheme); err != nil {
		return nil, err
	}
	config = rest.CopyConfig(config)
	config.QPS = -1 // a limit on the rate would be one on the number of kubelets
	client, err := webhook.NewGenericWebhook(scheme, serializer.NewCodecFactory(scheme), config,
		[]schema.GroupVersion{authorizationv1.SchemeGroupVersion}, webhook.DefaultRetryBackoffWithInitialDelay(firstRetry))
	if err != nil {
		return nil, err
	}
	return &reviewer{
		client: client, answers: cache.NewLRUExpireCache(cachedAnswers), allowedTTL: allowedTTL, deniedTTL: deniedTTL,
		rechecks: rechecks{limiter: rate.NewLimiter(recheckRate, recheckRate)},
	}, nil
}

// cached returns an answer that is still valid, or nil.
func (r *reviewer) cached(key digest) *answer {
	if cached, ok := r.answers.Get(key); ok {
		return cached.(*answer)
	}
	return nil
}

// review asks the cluster and caches its answer.
func (r *reviewer) review(ctx context.Context, key digest, spec authorizationv1.SubjectAccessReviewSpec) (*answer, error) {
	var answered authorizationv1.SubjectAccessReview
	err := r.client.WithExponentialBackoff(ctx, func() rest.Result {
		return r.client.RestClient.Post().AbsPath("/apis/authorization.k8s.io/v1/subjectaccessreviews").
			Body(&authorizationv1.SubjectAccessReview{Spec: spec}).Do(ctx)
	}).Into(&answered)
	if err != nil {
		if ctx.Err() != nil {
			err = fmt.Errorf("%w: %w", errNoAnswer, err)
		}
		return nil, err
	}
	status, ttl := answered.Status, r.deniedTTL
	if status.Allowed {
		ttl = r.allowedTTL
	}
	r.answers.Add(key, &status, ttl)
	return &status, nil
}
