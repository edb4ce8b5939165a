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

// list answers the objects of a namespace or of all, in byte order of namespace/name.
func (s *server) list(q *request) (*response, error) {
	options, err := s.listOptions(q)
	if err != nil {
		return nil, err
	}
	objects, meta, err := s.page(q, options)
	if err != nil {
		return nil, err
	}
	answer, err := s.shown(q, objects, meta)
	if large := (*largeListError)(nil); errors.As(err, &large) && options.Limit > 0 { // a client that names a limit follows the token
		objects = objects[:min(int64(large.fit), options.Limit)]
		revision, _ := strconv.ParseInt(meta.ResourceVersion, 10, 64)
		meta.Continue = continueAfter(objects[len(objects)-1].Key.String(), options.selector.namespace, revision)
		meta.RemainingItemCount = nil
		return s.shown(q, objects, meta)
	}
	return answer, err
}

// shown returns the response that lists these objects.
func (s *server) shown(q *request, objects []*fsm.Object, meta metav1.ListMeta) (*response, error) {
	answer := &response{code: http.StatusOK, documentType: q.form.ContentType()}
	var err error
	if f := q.form; f.Encoding == media.JSON && f.Shape == media.Whole && !f.Pretty {
		answer.list, err = s.renderJSONList(q.kind, f, objects, meta)
	} else {
		answer.document, err = s.renderList(q.kind, f, objects, meta)
	}
	return answer, err
}

// page returns the objects of a list and its metadata, with the continue token.
func (s *server) page(q *request, options *listOptions) (objects []*fsm.Object, meta metav1.ListMeta, err error) {
	state, after, err := s.listed(q, options)
	if err != nil {
		return nil, meta, err
	}
	walk := 1
	if selector := &options.selector; selector.name == "" || selector.namespace == "" || after != "" {
		walk = state.Count(selector.kind.Resource.Resource, selector.namespace, after)
	}
	if selector := &options.selector; selector.labels != nil || selector.fields != nil && selector.kind.Selectable != nil {
		walk += freeWalk // the selector reads the objects, which may be large
	}
	objects, err = q.affordList(walk, func() (found []*fsm.Object) {
		found, meta = s.pageOf(state, after, options)
		return found
	})
	return objects, meta, err
}

// pageOf is page for a state, and the key after which the list begins.
func (s *server) pageOf(state *fsm.State, after string, options *listOptions) ([]*fsm.Object, metav1.ListMeta) {
	limit := int(options.Limit)
	if options.ResourceVersion == "0" {
		limit = 0 // kube-apiserver answers these from its cache, which has no pages
	}
	selector, revision := &options.selector, state.Revision()
	if seeded.ListTorn && options.Continue != "" {
		state = s.store.State()
	}
	meta := metav1.ListMeta{ResourceVersion: version(revision), ShardInfo: selector.shardInfo()}
	var objects []*fsm.Object
	if selector.name != "" && selector.namespace != "" && after == "" {
		key := selector.kind.Key(selector.namespace, selector.name)
		if object := state.Get(key); object != nil && selector.covers(key) && selector.selects(object) {
			objects = append(objects, object)
		}
		return objects, meta
	}
	if limit <= 0 && selector.everything() && selector.name == "" { // no object needs to be read
		objects = make([]*fsm.Object, 0, state.Count(selector.kind.Resource.Resource, selector.namespace, after))
		return slices.AppendSeq(objects, state.Scan(selector.kind.Resource.Resource, selector.namespace, after)), meta
	}
	last := ""
	for object := range state.Scan(selector.kind.Resource.Resource, selector.namespace, after) {
		// Any further stored object causes a continue token, whether it is selected or not.
		if limit > 0 && len(objects) == limit {
			meta.Continue = continueAfter(last, selector.namespace, int64(revision))
			if selector.everything() {
				remaining := int64(state.Count(selector.kind.Resource.Resource, selector.namespace, last))
				meta.RemainingItemCount = &remaining
			}
			break
		}
		if selector.covers(object.Key) && selector.selects(object) {
			objects = append(objects, object)
			if limit > 0 {
				last = object.Key.String()
			}
		}
	}
	return objects, meta
}

// listed returns the state that a list reads, and the key after which it begins, "" for the start. The meaning of the resourceVersion
// depends on resourceVersionMatch, on the limit, and on whether this is a later page:
//
//	continue            the version of the first page
//	no version          now
//	0                   what this node happens to know
//	NotOlderThan        that version or later; so is a version alone
//	Exact               that version; so is a version with a limit
func (s *server) listed(q *request, options *listOptions) (state *fsm.State, after string, err error) {
	given := options.ResourceVersion
	if options.Continue != "" {
		return s.continued(q, options)
	}
	revision, err := options.version()
	if err != nil {
		return nil, "", badRequest("invalid resource version: %v", err)
	}
	exact := options.ResourceVersionMatch == metav1.ResourceVersionMatchExact ||
		options.ResourceVersionMatch == "" && options.Limit > 0 && revision > 0
	switch {
	case given == "", exact && revision == 0: // such as "00"; "0" is refused together with Exact
		state, err = s.newest()
	case exact:
		state, err = s.exactly(q, revision)
		if errors.Is(err, fsm.ErrExpired) {
			err = expired()
		}
	default:
		state, err = s.notOlder(q.context(), revision)
	}
	return state, "", err
}

// continued is listed for a later page.
func (s *server) continued(q *request, options *listOptions) (state *fsm.State, after string, err error) {
	if given := options.ResourceVersion; given != "" && given != "0" {
		return nil, "", badRequest("specifying resource version is not allowed when using continue")
	}
	namespace := options.selector.namespace
	after, revision, err := parseContinue(options.Continue, namespace)
	if err != nil {
		return nil, "", badRequest("invalid continue token: %v", err)
	}
	if revision == continueNewest {
		state, err = s.newest()
		return state, after, err
	}
	state, err = s.exactly(q, uint64(revision))
	if errors.Is(err, fsm.ErrExpired) {
		err = expiredPage(after, namespace)
	}
	return state, after, err
}
