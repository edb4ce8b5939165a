package httpapi

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/httpapi/fieldmanager"
	"github.com/leasehold/leasehold/httpapi/internal/decide"
	"github.com/leasehold/leasehold/httpapi/media"
	"github.com/leasehold/leasehold/httpapi/object"
	"github.com/leasehold/leasehold/httpapi/wallclock"
)

// decodeObject reads the object that a create or an update sends. Problems with its fields that are not errors become warnings.
func decodeObject(q *request, options *metav1.PatchOptions) (object.Object, error) {
	encoding, err := q.encodings.OfBody(q.http.Header.Get("Content-Type"))
	if err != nil {
		return nil, err
	}
	sent, warnings, err := q.kind.Decode(q.body, encoding, validationOf(options))
	if err != nil {
		return nil, err
	}
	for _, warning := range warnings {
		q.warn(warning)
	}
	q.trail.read(sent)
	q.kind.SetDefaults(sent)
	return sent, nil
}

// read records the metadata of a sent object before the verb changes it.
func (t *trail) read(sent object.Object) {
	t.name, t.uid, t.version = sent.GetName(), string(sent.GetUID()), sent.GetResourceVersion()
}

func validationOf(options *metav1.PatchOptions) media.Validation {
	switch options.FieldValidation {
	case metav1.FieldValidationIgnore:
		return media.Ignore
	case metav1.FieldValidationStrict:
		return media.Strict
	}
	return media.Warn
}

// decodeDeleteOptions reads the options that a delete sends as its body.
func decodeDeleteOptions(q *request) (*metav1.DeleteOptions, error) {
	encoding, err := q.encodings.OfBody(q.http.Header.Get("Content-Type"))
	if err != nil {
		return nil, err
	}
	return media.DecodeDeleteOptions(q.body, encoding)
}

// by returns who makes the request's change, and the time.
func (s *server) by(q *request, manager string) decide.By {
	by := decide.By{Manager: manager, Now: wallclock.Now()}
	switch {
	case q.proven != nil && q.proven.Forwarded:
		by.Origin = decide.ThroughKubernetes
	case s.config.GarbageCollected != nil && s.config.GarbageCollected():
		by.Origin = decide.BesideKubernetes
	}
	return by
}

// manager returns the name of the field manager that owns the fields set by this request.
func (q *request) manager(options *metav1.PatchOptions) string {
	return fieldmanager.Name(options.FieldManager, q.http.UserAgent())
}
