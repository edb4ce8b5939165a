package httpapi

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/validation"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/decide"
	"github.com/leasehold/leasehold/httpapi/media"
)

// delete removes an object or, if it has finalizers, marks it for deletion.
func (s *server) delete(q *request) (*response, error) {
	options, err := q.deleteOptions()
	if err != nil {
		return nil, err
	}
	return s.write(q, len(options.DryRun) > 0, func(current *fsm.Object) (decide.Next, error) {
		if current == nil {
			return decide.Next{}, q.kind.NotFound(q.key.Name)
		}
		if decide.OnlyUnreadable(options) {
			return decide.Next{}, q.kind.Readable(q.key)
		}
		return q.kind.Delete(current, options, s.changeAuthor(q, ""))
	})
}

// deleteOptions returns the options in the body or, without a body, those in the query. The two are never mixed.
func (q *request) deleteOptions() (*metav1.DeleteOptions, error) {
	options := new(metav1.DeleteOptions)
	switch {
	case len(q.body) > 0:
		var err error
		if options, err = decodeDeleteOptions(q); err != nil {
			return nil, err
		}
	case len(q.query) > 0:
		if err := metav1.Convert_url_Values_To_v1_DeleteOptions(&q.query, options, nil); err != nil {
			return nil, badRequest("%v", err)
		}
	}
	if errs := validation.ValidateDeleteOptions(options); len(errs) > 0 {
		return nil, invalidOptions("DeleteOptions", errs)
	}
	return options, nil
}

func decodeDeleteOptions(q *request) (*metav1.DeleteOptions, error) {
	encoding, err := q.encodings.OfBody(q.http.Header.Get("Content-Type"))
	if err != nil {
		return nil, err
	}
	return media.DecodeDeleteOptions(q.body, encoding)
}
