package httpapi

import (
	"errors"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/bound"
	"github.com/leasehold/leasehold/httpapi/internal/decide"
	"github.com/leasehold/leasehold/httpapi/media"
)

// apply merges a configuration into an object by the ownership of fields, and creates the object if there is none.
func (s *server) apply(q *request, options *metav1.PatchOptions, encoding media.Encoding) (*response, error) {
	if err := configurationFits(q.body, encoding); err != nil {
		return nil, err
	}
	by := s.by(q, options.FieldManager)
	sent := decide.Configuration{
		Body: q.body, Encoding: encoding, Validation: options.FieldValidation, Force: options.Force != nil && *options.Force,
	}
	return s.write(q, len(options.DryRun) > 0, func(present *fsm.Object) (decide.Next, error) {
		next, err := q.kind.Apply(present, q.key, &sent, by)
		if err != nil || present != nil {
			return next, err
		}
		if err := s.admit(q, next.Written); err != nil {
			return next, err
		}
		return next, q.kind.Complete(next.Written, by.Now)
	})
}

// configurationFits returns an error if the body of an apply is too costly to decode.
func configurationFits(body []byte, encoding media.Encoding) error {
	fits := bound.YAML
	if encoding == media.CBOR {
		fits = bound.CBOR
	}
	err := fits(body)
	if err != nil && !errors.Is(err, bound.ErrExceeded) {
		return badRequest("error decoding patch: %v", err)
	}
	return err
}
