package httpapi

import (
	"errors"
	"net/http"
	"slices"
	"strconv"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/seeded"
	"github.com/leasehold/leasehold/httpapi/media"
)

// list returns the objects in one namespace or in all namespaces, in byte order of namespace/name.
func (s *server) list(q *request) (*response, error) {
	options, err := s.listOptions(q)
	if err != nil {
		return nil, err
	}
	objects, meta, err := s.readPage(q, options)
	if err != nil {
		return nil, err
	}
	resp, err := s.listResponse(q, objects, meta)
	if listErr := (*largeListError)(nil); errors.As(err, &listErr) && options.Limit > 0 { // too large, but the client paginates: return a shorter page
		objects = objects[:min(int64(listErr.maxObjects), options.Limit)]
		revision, _ := strconv.ParseInt(meta.ResourceVersion, 10, 64)
		meta.Continue = encodeContinue(objects[len(objects)-1].Key.String(), options.pathNamespace, revision)
		meta.RemainingItemCount = nil
		return s.listResponse(q, objects, meta)
	}
	return resp, err
}

func (s *server) listResponse(q *request, objects []*fsm.Object, meta metav1.ListMeta) (*response, error) {
	resp := &response{code: http.StatusOK, documentType: q.format.ContentType()}
	var err error
	if f := q.format; f.Encoding == media.JSON && f.Shape == media.Whole && !f.Pretty {
		resp.list, err = s.renderJSONList(q.kind, f, objects, meta)
	} else {
		resp.document, err = s.renderList(q.kind, f, objects, meta)
	}
	return resp, err
}

// readPage returns one page of a list and its metadata, including the continue token.
func (s *server) readPage(q *request, options *listOptions) (objects []*fsm.Object, meta metav1.ListMeta, err error) {
	state, after, err := s.stateForList(q, options)
	if err != nil {
		return nil, meta, err
	}
	maxScanned := 1
	if selector := &options.selector; selector.name == "" || selector.namespace == "" || after != "" {
		maxScanned = state.Count(selector.kind.Resource.Resource, selector.namespace, after)
	}
	if selector := &options.selector; selector.labels != nil || selector.fields != nil && selector.kind.Selectable != nil {
		// This selector must read the objects, which may be large. Raise the count above the threshold, so that the list waits for a CPU seat.
		maxScanned += maxUnthrottledScan
	}
	objects, err = q.reserveForList(maxScanned, func() (found []*fsm.Object) {
		found, meta = s.selectPage(state, after, options)
		return found
	})
	return objects, meta, err
}

// selectPage returns one page of the objects in state that match the selector, and the list's metadata. The page starts past the key `after`.
func (s *server) selectPage(state *fsm.State, after string, options *listOptions) ([]*fsm.Object, metav1.ListMeta) {
	limit := int(options.Limit)
	if options.ResourceVersion == "0" {
		limit = 0 // ignore the limit, as kube-apiserver does when it serves resourceVersion=0 from its watch cache
	}
	selector, revision := &options.selector, state.Revision()
	if seeded.ListTorn && options.Continue != "" {
		state = s.store.State()
	}
	meta := metav1.ListMeta{ResourceVersion: formatRevision(revision), ShardInfo: selector.shardInfo()}
	var objects []*fsm.Object
	if selector.name != "" && selector.namespace != "" && after == "" {
		key := selector.kind.Key(selector.namespace, selector.name)
		if object := state.Get(key); object != nil && selector.matchesKey(key) && selector.matchesObject(object) {
			objects = append(objects, object)
		}
		return objects, meta
	}
	if limit <= 0 && selector.matchesAll() && selector.name == "" { // fast path: without a limit or a filter, no object needs to be inspected
		objects = make([]*fsm.Object, 0, state.Count(selector.kind.Resource.Resource, selector.namespace, after))
		return slices.AppendSeq(objects, state.Scan(selector.kind.Resource.Resource, selector.namespace, after)), meta
	}
	last := ""
	for object := range selector.candidates(state, after) {
		// If the page is full and another object remains, return a continue token, even if no remaining object matches the selector.
		if limit > 0 && len(objects) == limit {
			meta.Continue = encodeContinue(last, options.pathNamespace, int64(revision))
			if selector.matchesAll() {
				remaining := int64(state.Count(selector.kind.Resource.Resource, selector.namespace, last))
				meta.RemainingItemCount = &remaining
			}
			break
		}
		if selector.matchesKey(object.Key) && selector.matchesObject(object) {
			objects = append(objects, object)
			if limit > 0 {
				last = object.Key.String()
			}
		}
	}
	return objects, meta
}

// stateForList returns the state that a list reads, and the key after which the list starts ("" for the first page). The query selects the
// revision as follows:
//
//	continue token                            the revision of the first page
//	no resourceVersion                        the latest revision (a linearizable read)
//	resourceVersion=0                         this node's current revision, which may be stale
//	NotOlderThan, or only a resourceVersion   that revision or a later one
//	Exact, or a resourceVersion and a limit   exactly that revision
func (s *server) stateForList(q *request, options *listOptions) (state *fsm.State, after string, err error) {
	resourceVersion := options.ResourceVersion
	if options.Continue != "" {
		return s.stateForContinue(q, options)
	}
	revision, err := options.revision()
	if err != nil {
		return nil, "", badRequest("invalid resource version: %v", err)
	}
	exact := options.ResourceVersionMatch == metav1.ResourceVersionMatchExact ||
		options.ResourceVersionMatch == "" && options.Limit > 0 && revision > 0
	switch {
	// A resourceVersion such as "00" is valid with Exact, but parses as 0. Treat it like a missing resourceVersion.
	case resourceVersion == "", exact && revision == 0:
		state, err = s.linearizableState()
	case exact:
		state, err = s.stateAt(q, revision)
		if errors.Is(err, fsm.ErrExpired) {
			err = expiredListError()
		}
	default:
		state, err = s.stateNotOlderThan(q.context(), revision)
	}
	return state, "", err
}

// stateForContinue is stateForList for a request with a continue token.
func (s *server) stateForContinue(q *request, options *listOptions) (state *fsm.State, after string, err error) {
	if resourceVersion := options.ResourceVersion; resourceVersion != "" && resourceVersion != "0" {
		return nil, "", badRequest("specifying resource version is not allowed when using continue")
	}
	namespace := options.pathNamespace
	after, revision, err := parseContinue(options.Continue, namespace)
	if err != nil {
		return nil, "", badRequest("invalid continue token: %v", err)
	}
	if revision == continueAtLatestRevision {
		state, err = s.linearizableState()
		return state, after, err
	}
	state, err = s.stateAt(q, uint64(revision))
	if errors.Is(err, fsm.ErrExpired) {
		err = expiredContinueError(after, namespace)
	}
	return state, after, err
}
