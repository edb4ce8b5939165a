package httpapi

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/leasehold/leasehold/fsm"
)

// get returns one object. Without a resourceVersion, the read is linearizable. With resourceVersion=0, it uses this node's state, which may be stale.
// With any other resourceVersion, it uses a state that is at least that new.
func (s *server) get(q *request) (*response, error) {
	if wantsExport(q.query) {
		return nil, badRequest("the export parameter, deprecated since v1.14, is no longer supported")
	}
	resourceVersion, revision, err := parseGetVersion(q.query)
	if err != nil {
		return nil, err
	}
	var state *fsm.State
	if resourceVersion == "" {
		state, err = s.linearizableState()
	} else {
		state, err = s.stateNotOlderThan(q.context(), revision)
	}
	if err != nil {
		return nil, err
	}
	object := s.lookup(state, q.key)
	if object == nil {
		return nil, q.kind.NotFound(q.key.Name)
	}
	if err := q.reserveForResponse(q.format.estimateMemory(object)); err != nil {
		return nil, err
	}
	return &response{code: http.StatusOK, object: object}, nil
}

// wantsExport reports whether the query sets the export parameter to anything but "false" or "0". Kubernetes has removed this parameter,
// which requested an object without its cluster-specific fields.
func wantsExport(query url.Values) bool {
	values := query["export"]
	return len(values) > 0 && !strings.EqualFold(values[0], "false") && values[0] != "0"
}
