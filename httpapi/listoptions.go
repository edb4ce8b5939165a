package httpapi

import (
	"fmt"
	"iter"
	"net/url"
	"slices"
	"strconv"

	"k8s.io/apimachinery/pkg/apis/meta/internalversion"
	internalscheme "k8s.io/apimachinery/pkg/apis/meta/internalversion/scheme"
	internalvalidation "k8s.io/apimachinery/pkg/apis/meta/internalversion/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	labelselector "k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/selection"

	"github.com/leasehold/leasehold/cluster/changefeed"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/decide"
	"github.com/leasehold/leasehold/httpapi/internal/shard"
)

// listOptions are the validated query parameters of a list, a watch or a deletion of a collection.
type listOptions struct {
	internalversion.ListOptions
	selector      selector
	pathNamespace string // "" for a request across all namespaces
}

// listOptions parses the query as kube-apiserver does: 400 if a value cannot be parsed, 422 if parameters contradict each other.
func (s *server) listOptions(q *request) (*listOptions, error) {
	if q.kind.Selectable == nil {
		return s.listOptionsWithFields(q, runtime.DefaultMetaV1FieldSelectorConversion)
	}
	selectableFields := q.kind.Selectable(q.kind.New())
	return s.listOptionsWithFields(q, func(name, value string) (string, string, error) {
		if !selectableFields.Has(name) {
			return "", "", fmt.Errorf("field label not supported: %s", name)
		}
		return name, value, nil
	})
}

// listOptionsWithFields is listOptions with a custom set of selectable fields. convertField returns an error for an unsupported field.
func (s *server) listOptionsWithFields(q *request, convertField fields.TransformFunc) (*listOptions, error) {
	options := &listOptions{selector: selector{kind: q.kind, namespace: q.key.Namespace}, pathNamespace: q.key.Namespace}
	if len(q.query) > 0 {
		if err := internalscheme.ParameterCodec.DecodeParameters(q.query, metav1.SchemeGroupVersion, &options.ListOptions); err != nil {
			return nil, badRequest("%v", err)
		}
	}
	internalversion.SetListOptionsDefaults(&options.ListOptions, true)
	if errs := internalvalidation.ValidateListOptions(&options.ListOptions, true); len(errs) > 0 {
		return nil, invalidOptions("ListOptions", errs)
	}
	if err := options.selector.setSelectors(options.FieldSelector, options.LabelSelector, convertField); err != nil {
		return nil, badRequest("%v", err)
	}
	var err error
	if options.selector.shard, err = s.parseShard(q, options.ShardSelector); err != nil {
		return nil, err
	}
	if q.key.Name == "" {
		return options, nil
	}
	// The path names a single object to watch. A field selector, if present, must require the same name.
	if options.selector.fields != nil && options.selector.name != q.key.Name {
		return nil, badRequest("fieldSelector metadata.name doesn't match requested name")
	}
	options.selector.name = q.key.Name
	return options, nil
}

func (o *listOptions) revision() (uint64, error) { return parseVersion(o.ResourceVersion) }

// selector determines which objects a list or a watch includes.
type selector struct {
	kind      *decide.Kind
	namespace string                 // the only namespace that can match, taken from the path or the field selector; "" for any namespace
	excluded  []string               // namespaces that the field selector rules out
	name      string                 // the only name that can match, taken from the field selector or the path; "" for any name
	fields    fields.Selector        // nil when there is none
	labels    labelselector.Selector // nil when there is none
	shard     *shard.Selector        // nil when there is none
}

func (s *selector) setSelectors(byField fields.Selector, byLabel labelselector.Selector, convertField fields.TransformFunc) error {
	if byLabel != nil && !byLabel.Empty() {
		s.labels = byLabel
	}
	if byField == nil || byField.Empty() {
		return nil
	}
	byField, err := byField.Transform(convertField)
	if err != nil {
		return err
	}
	s.fields = byField
	s.name, _ = byField.RequiresExactMatch("metadata.name")
	if s.namespace == "" {
		s.namespace, _ = byField.RequiresExactMatch("metadata.namespace")
	}
	for _, term := range byField.Requirements() {
		if term.Field == "metadata.namespace" && term.Operator == selection.NotEquals {
			s.excluded = append(s.excluded, term.Value)
		}
	}
	return nil
}

// candidates yields the objects past the key after, in order, but only those in namespaces that can match.
func (s *selector) candidates(state *fsm.State, after string) iter.Seq[*fsm.Object] {
	return func(yield func(*fsm.Object) bool) {
		for after, more := after, true; more; {
			more = false
			for object := range state.Scan(s.kind.Resource.Resource, s.namespace, after) {
				if slices.Contains(s.excluded, object.Key.Namespace) {
					after, more = pastNamespace(object.Key.Namespace), true
					break
				}
				if !yield(object) {
					return
				}
			}
		}
	}
}

// pastNamespace returns a key that sorts after all objects of a namespace, and before those of the next. '0' is the byte after '/'.
func pastNamespace(name string) string { return name + "0" }

// matchesAll reports whether there is no field, label or shard selector.
func (s *selector) matchesAll() bool { return s.fields == nil && s.labels == nil && s.shard == nil }

// matchesKey checks the conditions that depend only on an object's key. matchesObject checks the remaining ones.
func (s *selector) matchesKey(key fsm.Key) bool {
	return key.Resource == s.kind.Resource.Resource && (s.namespace == "" || s.namespace == key.Namespace) &&
		(s.name == "" || s.name == key.Name) && (s.fields == nil || s.kind.Selectable != nil || s.fields.Matches(keyFields(key)))
}

// matchesObject reports whether an object matches the selector, given that matchesKey accepts its key.
func (s *selector) matchesObject(object *fsm.Object) bool {
	return (s.shard == nil || s.shard.Selects(object.Key.Namespace, object.UID)) &&
		(s.labels == nil || s.matchesLabels(object)) &&
		(s.fields == nil || s.kind.Selectable == nil || s.matchesFields(object))
}

// A label selector with at most this many requirements reads the labels in their encoded form. For a larger selector, they are first decoded into a map.
const maxRequirementsWithoutDecoding = 8

func (s *selector) matchesLabels(object *fsm.Object) bool {
	labels := s.kind.Stored(object).Labels()
	if all, _ := s.labels.Requirements(); len(all) > maxRequirementsWithoutDecoding {
		return s.labels.Matches(labels.Set())
	}
	return s.labels.Matches(labels)
}

// matchesFields applies the field selector to the decoded object. An undecodable object matches, so that rendering reports the error.
func (s *selector) matchesFields(object *fsm.Object) bool {
	decoded, err := s.kind.Open(object)
	return err != nil || s.fields.Matches(s.kind.Selectable(decoded))
}

func (s *selector) shardInfo() *metav1.ShardInfo {
	if s.shard == nil {
		return nil
	}
	return &metav1.ShardInfo{Selector: s.shard.String()}
}

// A shardSelector longer than this many bytes (about six hash ranges) is expensive to parse, so the request first waits for a CPU seat (a turn to do
// CPU-intensive work).
const maxUnthrottledShardSelector = 512

// parseShard parses a query's shardSelector. It returns nil if text is empty or ShardedListAndWatch is off. An invalid one gets 500, as in kube-apiserver.
func (s *server) parseShard(q *request, text string) (*shard.Selector, error) {
	if text == "" || !s.config.ShardedListAndWatch {
		return nil, nil
	}
	if len(text) > maxUnthrottledShardSelector { // the parser can allocate a few thousand bytes per input byte
		if err := q.acquireSeat(); err != nil {
			return nil, err
		}
		q.extra.cpuSeat.ReleaseAfter(requestTimeout)
		// This is a deletecollection. Decoding its body comes next and is CPU-intensive too, so keep the CPU seat a little longer.
		if q.isWrite {
			defer q.extra.cpuSeat.ReleaseAfter(q.limits.queueWait / 4)
		} else {
			defer q.releaseSeat()
		}
	}
	selector, err := shard.Parse(text)
	if err != nil {
		return nil, fmt.Errorf("invalid shard selector: %w", err)
	}
	return selector, nil
}

// keyFields exposes an object's name and namespace to field selectors.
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

func formatRevision(revision uint64) string { return strconv.FormatUint(revision, 10) }

// parseGetVersion returns the resourceVersion parameter of a get, as a string and as a number. A get ignores its other parameters.
func parseGetVersion(query url.Values) (resourceVersion string, revision uint64, err error) {
	resourceVersion = query.Get("resourceVersion")
	revision, err = parseVersion(resourceVersion)
	return resourceVersion, revision, err
}

// watchedKeys returns the range of keys whose changes must wake a watch with this selector.
func (s *selector) watchedKeys() changefeed.Interest {
	resource := s.kind.Resource.Resource
	if s.namespace == "" {
		return changefeed.Interest{Resource: resource}
	}
	return changefeed.Interest{Resource: resource, Namespace: s.namespace, Name: s.name}
}
