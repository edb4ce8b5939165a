package httpapi

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/leasehold/leasehold/fsm"
)

// listNamespaces lists all namespaces, including the implicit ones, which have no stored Namespace object. It accepts the same parameters as list.
func (s *server) listNamespaces(q *request) (*response, error) {
	options, err := s.namespaceOptions(q)
	if err != nil {
		return nil, err
	}
	state, after, err := s.stateForList(q, options)
	if err != nil {
		return nil, err
	}
	var meta metav1.ListMeta
	objects, err := q.reserveForList(state.Len(), func() (found []*fsm.Object) {
		found, meta = s.selectNamespacePage(state, after, options)
		return found
	})
	if err != nil {
		return nil, err
	}
	return s.listResponse(q, objects, meta)
}

// selectNamespacePage returns one page of the matching namespaces whose names sort after the name in after, and the list metadata for that page.
func (s *server) selectNamespacePage(state *fsm.State, after string, options *listOptions) ([]*fsm.Object, metav1.ListMeta) {
	limit := int(options.Limit)
	if options.ResourceVersion == "0" {
		limit = 0
	}
	meta := metav1.ListMeta{ResourceVersion: formatRevision(state.Revision()), ShardInfo: options.selector.shardInfo()}
	var objects []*fsm.Object
	for name := range s.namespaceNames(state, after) {
		if limit > 0 && len(objects) == limit {
			last := objects[limit-1].Key.Name
			token := newContinueToken(last, "", int64(state.Revision()))
			if options.selector.matchesAll() {
				token.Remaining = s.remainingNamespaces(state, last, options)
				meta.RemainingItemCount = &token.Remaining
			}
			meta.Continue = token.encode()
			break
		}
		if object := namespaceObject(state, name); options.selector.matchesNamespace(object) {
			objects = append(objects, object)
		}
	}
	return objects, meta
}

// remainingNamespaces returns how many namespaces follow a full page that ends with last. Only the first page has to count them.
func (s *server) remainingNamespaces(state *fsm.State, last string, options *listOptions) (remaining int64) {
	if previous, err := decodeContinue(options.Continue); err == nil && previous.Remaining > options.Limit {
		return previous.Remaining - options.Limit
	}
	for range s.namespaceNames(state, last) {
		remaining++
	}
	return remaining
}

// namespaceOptions parses the options of a namespace list or watch, which may also select by status.phase.
func (s *server) namespaceOptions(q *request) (*listOptions, error) {
	return s.listOptionsWithFields(q, func(label, value string) (string, string, error) {
		if label == "status.phase" {
			return label, value, nil
		}
		return runtime.DefaultMetaV1FieldSelectorConversion(label, value)
	})
}

func (s *selector) matchesNamespace(o *fsm.Object) bool {
	return (s.name == "" || s.name == o.Key.Name) &&
		(s.fields == nil || s.fields.Matches(fields.Set{"metadata.name": o.Key.Name, "status.phase": s.phase(o)})) &&
		(s.shard == nil || s.shard.Selects("", o.UID)) &&
		(s.labels == nil || s.matchesLabels(o))
}

func (s *selector) phase(o *fsm.Object) string {
	decoded, err := s.kind.Open(o)
	if err != nil {
		return ""
	}
	return string(decoded.(*corev1.Namespace).Status.Phase)
}
