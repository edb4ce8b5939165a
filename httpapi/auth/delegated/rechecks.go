package delegated

import (
	"context"
	"errors"
	"sync/atomic"

	"golang.org/x/time/rate"
	authorizationv1 "k8s.io/api/authorization/v1"
)

// Limits of the reviews for open watches. A watch that exceeds one stays open until its next check.
const (
	recheckRate    = 50  // reviews per second
	recheckReviews = 50  // in progress, which slows them down while the cluster fails
	recheckWaiters = 500 // watches that wait for them
)

var errTooManyRechecks = errors.New("cannot reauthorize open watches: too many pending SubjectAccessReviews")

// rechecks keeps the reviews for open watches apart from those for requests, with which they share only the cache.
type rechecks struct {
	limiter          *rate.Limiter
	underWay         flights
	reviews, waiters atomic.Int64
}

func (r *reviewer) recheck(ctx context.Context, key digest, spec authorizationv1.SubjectAccessReviewSpec) (*answer, error) {
	c := &r.rechecks
	defer c.waiters.Add(-1)
	if c.waiters.Add(1) > recheckWaiters {
		return nil, errTooManyRechecks
	}
	return c.underWay.await(ctx, key, func(ctx context.Context) (*answer, error) {
		defer c.reviews.Add(-1)
		if c.reviews.Add(1) > recheckReviews || !c.limiter.Allow() {
			return nil, errTooManyRechecks
		}
		return r.review(ctx, key, spec)
	})
}
