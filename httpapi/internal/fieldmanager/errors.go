package fieldmanager

import (
	"errors"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// ErrMalformed matches errors about an applied configuration that is invalid whatever the current object is: 400.
var ErrMalformed = errors.New("malformed apply configuration")

type malformed string

func (e malformed) Error() string        { return string(e) }
func (e malformed) Is(target error) bool { return target == ErrMalformed }

// Conflict names the fields of an apply that other managers own: 409, with the causes alone in its details. There is one cause for
// each field and manager, in no fixed order.
type Conflict struct {
	Causes  []metav1.StatusCause
	Message string
}

func (c *Conflict) Error() string { return c.Message }

// applyError converts an error of the library that is a Status. It returns other errors unchanged, since kube-apiserver answers
// with the library's own words.
func applyError(err error) error {
	var status *apierrors.StatusError
	if !errors.As(err, &status) {
		return err
	}
	switch status.ErrStatus.Reason {
	case metav1.StatusReasonConflict:
		conflict := &Conflict{Message: status.ErrStatus.Message}
		if status.ErrStatus.Details != nil {
			conflict.Causes = status.ErrStatus.Details.Causes
		}
		return conflict
	case metav1.StatusReasonBadRequest:
		return malformed(status.ErrStatus.Message)
	}
	return err
}
