package httpapi

import (
	"fmt"
	"net/url"
	"strconv"

	"k8s.io/apimachinery/pkg/apis/meta/internalversion"
	internalscheme "k8s.io/apimachinery/pkg/apis/meta/internalversion/scheme"
	internalvalidation "k8s.io/apimachinery/pkg/apis/meta/internalversion/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	labelselector "k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/leasehold/leasehold/cluster/follow"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/decide"
	"github.com/leasehold/leasehold/httpapi/shard"
)

// listOptions are the validated query parameters of a list, a watch or a deletion of a collection.
type listOptions struct {
	internalversion.ListOptions
	selector selector
}

// listOptions reads them as kube-apiserver does: 400 if a value cannot be parsed, 422 if parameters contradict each other.
func (s *server) listOptions(q *request) (*listOptions, error) {
	if q.kind.Selectable == nil {
		return s.listOptionsBy(q, runtime.DefaultMetaV1FieldSelectorConversion)
	}
	known := q.kind.Selectable(q.kind.New())
	return s.listOptionsBy(q, func(name, value string) (string, string, error) {
		if !known.Has(name) {
			return "", "", fmt.Errorf("field label not supported: %s", name)
		}
		return name, value, nil
	})
}

// listOptionsBy reads them for a kind with field selectors of its own. selectable returns an error for other fields.
func (s *server) listOptionsBy(q *request, selectable fields.TransformFunc) (*listOptions, error) {
	options := &listOptions{selector: selector{kind: q.kind, namespace: q.key.Namespace}}
	if len(q.query) > 0 {
		if err := internalscheme.ParameterCodec.DecodeParameters(q.query, metav1.SchemeGroupVersion, &options.ListOptions); err != nil {
			return nil, badRequest("%v", err)
		}
	}
	internalversion.SetListOptionsDefaults(&options.ListOptions, true)
	if found := internalvalidation.ValidateListOptions(&options.ListOptions, true); len(found) > 0 {
		return nil, invalidOptions("ListOptions", found)
	}
	if err := options.selector.take(options.FieldSelector, options.LabelSelector, selectable); err != nil {
		return nil, badRequest("%v", err)
	}
	var err error
	if options.selector.shard, err = s.parseShard(q, options.ShardSelector); err != nil {
		return nil, err
	}
	if q.key.Name == "" {
		return options, nil
	}
	// A watch of one object by its path. If there is a field selector, it must fix the same name.
	if options.selector.fields != nil && options.selector.name != q.key.Name {
		return nil, badRequest("fieldSelector metadata.name doesn't match requested name")
	}
	options.selector.name = q.key.Name
	return options, nil
}

// version returns the query's resourceVersion as a number, 0 for none.
func (o *listOptions) version() (uint64, error) { return parseVersion(o.ResourceVersion) }

// selector says which objects a list or a watch is about.
type selector struct {
	kind      *decide.Kind
	namespace string                 // of the path; "" for all
	name      string                 // that the field selector fixes; "" for any
	fields    fields.Selector        // nil when there is none
	labels    labelselector.Selector // nil when there is none
	shard     *shard.Selector        // nil when there is none
}

func (s *selector) take(byField fields.Selector, byLabel labelselector.Selector, selectable fields.TransformFunc) error {
	if byLabel != nil && !byLabel.Empty() {
		s.labels = byLabel
	}
	if byField == nil || byField.Empty() {
		return nil
	}
	byField, err := byField.Transform(selectable)
	if err != nil {
		return err
	}
	s.fields = byField
	s.name, _ = byField.RequiresExactMatch("metadata.name")
	return nil
}

// everything tells whether the selector selects all objects in the path's namespace.
func (s *selector) everything() bool { return s.fields == nil && s.labels == nil && s.shard == nil }

// covers says whether a key can be selected at all.
func (s *selector) covers(key fsm.Key) bool {
	return key.Resource == s.kind.Resource.Resource && (s.namespace == "" || s.namespace == key.Namespace) &&
		(s.name == "" || s.name == key.Name) && (s.fields == nil || s.kind.Selectable != nil || s.fields.Matches(keyFields(key)))
}

// selects says whether a version whose key is covered is selected.
func (s *selector) selects(object *fsm.Object) bool {
	return (s.shard == nil || s.shard.Selects(object.Key.Namespace, object.UID)) &&
		(s.labels == nil || s.selectsLabels(object)) &&
		(s.fields == nil || s.kind.Selectable == nil || s.selectsContent(object))
}

// fewRequirements is the number of a label selector's requirements up to which the labels are not decoded.
const fewRequirements = 8

func (s *selector) selectsLabels(object *fsm.Object) bool {
	labels := s.kind.Stored(object).Labels()
	if all, _ := s.labels.Requirements(); len(all) > fewRequirements {
		return s.labels.Matches(labels.Set())
	}
	return s.labels.Matches(labels)
}

// selectsContent applies the field selector to the decoded object. It selects a version that cannot be decoded, so that rendering
// reports the error.
func (s *selector) selectsContent(version *fsm.Object) bool {
	decoded, err := s.kind.Open(version)
	return err != nil || s.fields.Matches(s.kind.Selectable(decoded))
}

// shardInfo returns the shard for the metadata of a list.
func (s *selector) shardInfo() *metav1.ShardInfo {
	if s.shard == nil {
		return nil
	}
	return &metav1.ShardInfo{Selector: s.shard.String()}
}

// freeShard is the size of a shardSelector up to which it is parsed without a seat, in bytes: about six ranges.
const freeShard = 512

// parseShard parses a query's shardSelector, if ShardedListAndWatch is on. An empty one means none. An invalid one becomes 500, as at
// kube-apiserver.
func (s *server) parseShard(q *request, text string) (*shard.Selector, error) {
	if text == "" || !s.config.ShardedListAndWatch {
		return nil, nil
	}
	if len(text) > freeShard { // the parser takes up to some thousand bytes of memory for each
		if err := q.sit(); err != nil {
			return nil, err
		}
		q.large.seat.ReleaseAfter(requestTimeout)
		if q.writes { // its body is decoded next
			defer q.large.seat.ReleaseAfter(q.limits.wait / 4)
		} else {
			defer q.rise()
		}
	}
	selector, err := shard.Parse(text)
	if err != nil {
		return nil, fmt.Errorf("invalid shard selector: %w", err)
	}
	return selector, nil
}

// keyFields are the fields of an object that field selectors can use.
type keyFields fsm.Key

func (k keyFields) Has(name string) bool {
	return name == "metadata.name" || name == "metadata.namespace"
}

func (k keyFields) Get(name string) string {
	switch name {
	case "metadata.name":
		return k.Name
	case "metadata.namespace":
		return k.Namespace
	}
	return ""
}

// version returns a revision as a resourceVersion.
func version(revision uint64) string { return strconv.FormatUint(revision, 10) }

// getVersion returns the resourceVersion of a get. The other parameters of a get have no effect.
func getVersion(query url.Values) (given string, revision uint64, err error) {
	given = query.Get("resourceVersion")
	revision, err = parseVersion(given)
	return given, revision, err
}

// interest returns the keys whose changes may concern a watch.
func (s *selector) interest() follow.Interest {
	resource := s.kind.Resource.Resource
	if s.namespace == "" {
		return follow.Interest{Resource: resource}
	}
	return follow.Interest{Resource: resource, Namespace: s.namespace, Name: s.name}
}
