package httpapi

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/leasehold/leasehold/fsm"
)

// get returns one object: without a resourceVersion the newest version, with 0 this node's, else that version or a later one.
func (s *server) get(q *request) (*response, error) {
	if exports(q.query) {
		return nil, badRequest("the export parameter, deprecated since v1.14, is no longer supported")
	}
	given, revision, err := getVersion(q.query)
	if err != nil {
		return nil, err
	}
	var state *fsm.State
	if given == "" {
		state, err = s.newest()
	} else {
		state, err = s.notOlder(q.context(), revision)
	}
	if err != nil {
		return nil, err
	}
	object := s.present(state, q.key)
	if object == nil {
		return nil, q.kind.NotFound(q.key.Name)
	}
	if err := q.affordAnswer(q.form.estimate(object)); err != nil {
		return nil, err
	}
	return &response{code: http.StatusOK, object: object}, nil
}

// exports tells whether a query has the parameter export, which Kubernetes has removed: it asked for an object without the fields that a
// cluster sets. Any value but false and 0 counts.
func exports(query url.Values) bool {
	given := query["export"]
	return len(given) > 0 && !strings.EqualFold(given[0], "false") && given[0] != "0"
}
