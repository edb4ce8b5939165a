package httpapi

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/leasehold/leasehold/fsm"
)

// listNamespaces lists namespaces. It takes the parameters of any list.
func (s *server) listNamespaces(q *request) (*response, error) {
	options, err := s.namespaceOptions(q)
	if err != nil {
		return nil, err
	}
	state, after, err := s.listed(q, options)
	if err != nil {
		return nil, err
	}
	var meta metav1.ListMeta
	objects, err := q.affordList(state.Len(), func() (found []*fsm.Object) {
		found, meta = s.namespacePage(state, after, options)
		return found
	})
	if err != nil {
		return nil, err
	}
	return s.shown(q, objects, meta)
}

// namespacePage is pageOf for namespaces.
func (s *server) namespacePage(state *fsm.State, after string, options *listOptions) ([]*fsm.Object, metav1.ListMeta) {
	limit := int(options.Limit)
	if options.ResourceVersion == "0" {
		limit = 0
	}
	names := s.namespacesIn(state)
	if after != "" {
		at, found := slices.BinarySearch(names, after)
		if found {
			at++
		}
		names = names[at:]
	}
	meta := metav1.ListMeta{ResourceVersion: version(state.Revision()), ShardInfo: options.selector.shardInfo()}
	var objects []*fsm.Object
	for i, name := range names {
		if limit > 0 && len(objects) == limit {
			meta.Continue = continueAfter(objects[limit-1].Key.Name, "", int64(state.Revision()))
			if options.selector.everything() {
				remaining := int64(len(names) - i)
				meta.RemainingItemCount = &remaining
			}
			break
		}
		if object := namespaceIn(state, name); options.selector.selectsNamespace(object) {
			objects = append(objects, object)
		}
	}
	return objects, meta
}

// namespaceOptions returns the options of a list or a watch, with the field selectors of namespaces.
func (s *server) namespaceOptions(q *request) (*listOptions, error) {
	return s.listOptionsBy(q, func(label, value string) (string, string, error) {
		if label == "status.phase" {
			return label, value, nil
		}
		return runtime.DefaultMetaV1FieldSelectorConversion(label, value)
	})
}

// selectsNamespace is selects for a namespace, which may be implied.
func (s *selector) selectsNamespace(o *fsm.Object) bool {
	return (s.name == "" || s.name == o.Key.Name) &&
		(s.fields == nil || s.fields.Matches(fields.Set{"metadata.name": o.Key.Name, "status.phase": s.phase(o)})) &&
		(s.shard == nil || s.shard.Selects("", o.UID)) &&
		(s.labels == nil || s.selectsLabels(o))
}

func (s *selector) phase(o *fsm.Object) string {
	opened, err := s.kind.Open(o)
	if err != nil {
		return ""
	}
	return string(opened.(*corev1.Namespace).Status.Phase)
}
