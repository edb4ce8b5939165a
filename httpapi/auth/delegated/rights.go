package delegated

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	authorizationv1 "k8s.io/api/authorization/v1"
	"k8s.io/client-go/rest"

	"github.com/leasehold/leasehold/httpapi/auth"
	"github.com/leasehold/leasehold/httpapi/internal/recheck"
)

// patience is how long a request must have waited for its end to count as a failure of the cluster. Electors hang up long before
// a review's timeout.
const patience = time.Second

// Rights implements auth.Cancelable. Set its fields and call SetCluster before the first request.
type Rights struct {
	// Rights are the node's own rules.
	auth.Rights
	// AllowedTTL and DeniedTTL are how long the cluster's answers are cached.
	AllowedTTL, DeniedTTL time.Duration
	// MaxWaiting bounds the requests that wait for the cluster. Further ones fail at once, unless their answer is cached.
	MaxWaiting int
	// Failed is told why a review failed. The client is not, since the cause names addresses and accounts.
	Failed func(error)
	// Answered, if set, is told of each request that got the cluster's answer, and not one from the cache.
	Answered func()

	cluster atomic.Pointer[reviewer]
	waiting atomic.Int64
}

// SetCluster replaces the cluster and empties the cache. After an error nothing has changed.
func (r *Rights) SetCluster(config *rest.Config) error {
	cluster, err := newReviewer(config, r.AllowedTTL, r.DeniedTTL)
	if err != nil {
		return err
	}
	r.cluster.Store(cluster)
	return nil
}

// Ask implements auth.Delegating.
func (r *Rights) Ask(who *auth.User, action *auth.Action) (allowed bool, reason string, err error) {
	return r.AskContext(context.Background(), who, action)
}

// AskContext implements auth.Cancelable.
func (r *Rights) AskContext(ctx context.Context, who *auth.User, action *auth.Action) (allowed bool, reason string, err error) {
	began := time.Now()
	status, err := r.review(ctx, question(who, action))
	if err == nil {
		return status.Allowed && !status.Denied, status.Reason, nil
	}
	if recheck.Is(ctx) {
		return false, "", auth.ErrUndecided
	}
	if hungUp := errors.Is(ctx.Err(), context.Canceled); !hungUp || time.Since(began) >= patience {
		r.Failed(err)
	}
	return false, "", auth.ErrUndecided
}

func (r *Rights) review(ctx context.Context, spec authorizationv1.SubjectAccessReviewSpec) (*answer, error) {
	encoded, err := spec.Marshal()
	if err != nil {
		return nil, err
	}
	cluster, key := r.cluster.Load(), sha256.Sum256(encoded)
	if cached := cluster.cached(key); cached != nil {
		return cached, nil
	}
	if recheck.Is(ctx) {
		return cluster.recheck(ctx, key, spec)
	}
	defer r.waiting.Add(-1)
	if r.waiting.Add(1) > int64(r.MaxWaiting) {
		return nil, fmt.Errorf("%d requests are already waiting for a SubjectAccessReview", r.MaxWaiting)
	}
	status, err := cluster.underWay.await(ctx, key, func(ctx context.Context) (*answer, error) { return cluster.review(ctx, key, spec) })
	if err == nil && r.Answered != nil {
		r.Answered()
	}
	return status, err
}

func question(who *auth.User, action *auth.Action) authorizationv1.SubjectAccessReviewSpec {
	spec := authorizationv1.SubjectAccessReviewSpec{User: who.Name, UID: who.UID, Groups: who.Groups, Extra: map[string]authorizationv1.ExtraValue{}}
	for key, values := range who.Extra {
		spec.Extra[key] = values
	}
	if action.OnPath {
		spec.NonResourceAttributes = &authorizationv1.NonResourceAttributes{Verb: action.Verb, Path: action.Path}
		return spec
	}
	spec.ResourceAttributes = &authorizationv1.ResourceAttributes{
		Verb: action.Verb, Group: action.Group, Resource: action.Resource, Subresource: action.Subresource,
		Namespace: action.Namespace, Name: action.Name,
	}
	return spec
}
