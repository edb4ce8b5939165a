package review

import (
	"errors"
	"fmt"

	authorizationv1 "k8s.io/api/authorization/v1"
)

// MaxSelecting limits the requirements and values in the selectors of a review, counted together. Each can cause an error that
// takes more memory than itself, and any user may send a review.
const MaxSelecting = 1000

// ErrTooManySelecting means that a review has more than MaxSelecting.
var ErrTooManySelecting = errors.New("too many requirements and values in the selectors of an access review")

// Fits returns nil if a review is small enough to be validated, else ErrTooManySelecting.
func Fits(asked *authorizationv1.SelfSubjectAccessReview) error {
	attributes := asked.Spec.ResourceAttributes
	if attributes == nil {
		return nil
	}
	count := 0
	if selector := attributes.FieldSelector; selector != nil {
		for _, requirement := range selector.Requirements {
			count += 1 + len(requirement.Values)
		}
	}
	if selector := attributes.LabelSelector; selector != nil {
		for _, requirement := range selector.Requirements {
			count += 1 + len(requirement.Values)
		}
	}
	if count > MaxSelecting {
		return fmt.Errorf("%w: more than %d", ErrTooManySelecting, MaxSelecting)
	}
	return nil
}
