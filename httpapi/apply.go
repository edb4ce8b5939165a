package httpapi

import (
	"errors"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/bound"
	"github.com/leasehold/leasehold/httpapi/internal/decide"
	"github.com/leasehold/leasehold/httpapi/media"
)

// apply handles server-side apply. It creates the object if it does not exist.
func (s *server) apply(q *request, options *metav1.PatchOptions, encoding media.Encoding) (*response, error) {
	if err := checkApplyBodyCost(q.body, encoding); err != nil {
		return nil, err
	}
	author := s.changeAuthor(q, options.FieldManager)
	submitted := decide.Configuration{
		Body: q.body, Encoding: encoding, Validation: options.FieldValidation, Force: options.Force != nil && *options.Force,
	}
	return s.write(q, len(options.DryRun) > 0, func(current *fsm.Object) (decide.Next, error) {
		next, err := q.kind.Apply(current, q.key, &submitted, author)
		if err != nil || current != nil {
			return next, err
		}
		if err := s.admitCreate(q, next.Written); err != nil {
			return next, err
		}
		return next, q.kind.Complete(next.Written, author.Now)
	})
}

// checkApplyBodyCost returns an error if the body of an apply request is malformed or too expensive to decode.
func checkApplyBodyCost(body []byte, encoding media.Encoding) error {
	check := bound.YAML
	if encoding == media.CBOR {
		check = bound.CBOR
	}
	err := check(body)
	if err != nil && !errors.Is(err, bound.ErrExceeded) {
		return badRequest("error decoding patch: %v", err)
	}
	return err
}
