package decide

import (
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/discovery"
	"github.com/leasehold/leasehold/httpapi/internal/fieldmanager"
	"github.com/leasehold/leasehold/httpapi/kinds/candidate"
	"github.com/leasehold/leasehold/httpapi/kinds/lease"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
	"github.com/leasehold/leasehold/httpapi/media"
)

// Kind holds all that the verbs need to know about one kind of objects, in the version of the request's path. The route chooses it.
type Kind struct {
	*media.Codec // names, encodings and Table columns
	rules

	Resource schema.GroupResource  // in paths, rights and most errors; its name is also the resource of the store's keys
	Fields   *fieldmanager.Manager // records which manager owns which field
	Warning  string                // sent with every answer; empty for none
	Removed  string                // the release of Kubernetes that drops this version, as MAJOR.MINOR; empty if none does

	// Subresource is the part of the object that the path names; empty for the whole object.
	Subresource string
	// Global means that the objects are in no namespace. Their keys have the name for the namespace, too.
	Global bool
	// Existing means that an update does not create objects.
	Existing bool
	// Unconditional means that an update needs no resourceVersion.
	Unconditional bool
	// Selectable returns the fields of an object for field selectors. Nil if these need only its key.
	Selectable func(o object.Object) fields.Set
}

// rules validate the objects of a kind, and compare two of them.
type rules struct {
	ValidateCreate func(next object.Object) field.ErrorList
	ValidateUpdate func(next, current object.Object) field.ErrorList
	Equal          func(next, current object.Object) bool

	lifecycle
}

// lifecycle holds the additions of a kind to the common rules. Each function may be nil.
type lifecycle struct {
	Admit         func(state *fsm.State, next object.Object) error // whether a client may add next to state
	PrepareCreate func(next object.Object)                         // before ValidateCreate, with the name, the uid and the times set
	prepareUpdate func(next, current object.Object, now time.Time) // before ValidateUpdate
	delete        func(current object.Object, options *metav1.DeleteOptions, now time.Time) (shown, kept object.Object)
	held          func(o object.Object) bool // whether anything but finalizers in the metadata delays the deletion
}

// remove returns the effect of a delete, in the form of object.Delete.
func (k *Kind) remove(current object.Object, options *metav1.DeleteOptions, by By) (shown, kept object.Object) {
	if k.delete != nil {
		return k.delete(current, options, by.Now)
	}
	return object.DeleteAwaiting(current, options, by.Now, k.awaited(current, by.Origin))
}

// Released tells whether writing next over current completes a deletion.
func (k *Kind) Released(next, current object.Object, origin Origin) bool {
	awaited := func(finalizer string) bool { return slices.Contains(k.awaited(current, origin), finalizer) }
	return object.Released(object.Meta(next), object.Meta(current)) && (k.held == nil || !k.held(next)) &&
		!slices.ContainsFunc(next.GetFinalizers(), awaited)
}

// Prepare fills in the fields of next that a client cannot change, from current.
func (l *lifecycle) Prepare(next, current object.Object, now time.Time) {
	object.PrepareUpdate(object.Meta(next), object.Meta(current))
	if l.prepareUpdate != nil {
		l.prepareUpdate(next, current, now)
	}
}

// Served returns the namespaced kinds, once for each version.
func Served(lenientTimes bool) ([]*Kind, error) {
	leases, err := leases(lenientTimes)
	if err != nil {
		return nil, err
	}
	all := []*Kind{leases}
	for _, version := range candidate.Versions {
		candidates, err := candidates(version, lenientTimes)
		if err != nil {
			return nil, err
		}
		all = append(all, candidates)
	}
	events, err := events()
	return append(all, events...), err
}

func newKind(resource discovery.Resource, codec *media.Codec, rules rules, lenientTimes bool) (*Kind, error) {
	if lenientTimes {
		codec = codec.WithLenientTimes()
	}
	fields, err := fieldmanager.New(codec.Kind)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", resource.Plural, err)
	}
	return &Kind{
		Codec:    codec,
		rules:    rules,
		Resource: schema.GroupResource{Group: resource.Group, Resource: resource.Plural},
		Fields:   fields,
	}, nil
}

func leases(lenientTimes bool) (*Kind, error) {
	return newKind(discovery.Leases(), media.Leases, rulesOf(lease.ValidateCreate, lease.ValidateUpdate, lease.Equal), lenientTimes)
}

func candidates(version string, lenientTimes bool) (*Kind, error) {
	rules := rulesOf(candidate.ValidateCreate, candidate.ValidateUpdate, candidate.Equal)
	k, err := newKind(discovery.Candidates(version), media.Candidates(version), rules, lenientTimes)
	if err == nil {
		k.Warning, k.Removed = candidate.Deprecation(version), candidate.RemovedRelease(version)
	}
	return k, err
}

// Resources returns the resources of the kinds, each once even if it is served in several versions.
func Resources(kinds []*Kind) []string {
	var resources []string
	for _, k := range kinds {
		if !slices.Contains(resources, k.Resource.Resource) {
			resources = append(resources, k.Resource.Resource)
		}
	}
	return resources
}

// rulesOf makes the rules of a kind from functions for its Go type.
func rulesOf[T object.Object](create func(next T) field.ErrorList, update func(next, current T) field.ErrorList, equal func(next, current T) bool) rules {
	return rules{
		ValidateCreate: func(next object.Object) field.ErrorList { return create(next.(T)) },
		ValidateUpdate: func(next, current object.Object) field.ErrorList { return update(next.(T), current.(T)) },
		Equal:          func(next, current object.Object) bool { return equal(next.(T), current.(T)) },
	}
}

// Key returns the key of an object. Without a name it is the key of a namespace's objects, without a namespace that of all objects.
func (k *Kind) Key(namespace, name string) fsm.Key {
	if k.Global {
		namespace = name
	}
	return fsm.Key{Resource: k.Resource.Resource, Namespace: namespace, Name: name}
}

// Stored returns a version in the form that package media reads.
func (k *Kind) Stored(version *fsm.Object) media.Stored {
	return media.Stored{Codec: k.Codec, Data: version.Data, Version: version.Revision}
}

// Open decodes a stored version and fills in its resourceVersion. The caller may change the object.
func (k *Kind) Open(version *fsm.Object) (object.Object, error) { return k.Stored(version).Decode() }
