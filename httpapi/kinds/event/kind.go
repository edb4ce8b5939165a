package event

import (
	"strings"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	"k8s.io/apimachinery/pkg/api/equality"

	"github.com/leasehold/leasehold/httpapi/kinds/object"
)

// Resource is the resource of Events in paths, rights and the store's keys.
const Resource = "events"

// Kinds returns the kind Event of core v1, and its view in events.k8s.io/v1.
func Kinds() (core, view object.Kind) {
	core = object.Kind{
		GroupVersionKind: corev1.SchemeGroupVersion.WithKind("Event"),
		New:              func() object.Object { return &corev1.Event{} },
		Versions:         []string{"v1"},
		Twin:             &view,
	}
	view = object.Kind{
		GroupVersionKind: eventsv1.SchemeGroupVersion.WithKind("Event"),
		New:              func() object.Object { return &eventsv1.Event{} },
		Versions:         []string{"v1"},
		Twin:             &core,
		FromTwin:         viewed,
		View:             true,
	}
	return core, view
}

// AboutLease tells whether an Event is about a Lease. The Lease need not exist, and the reference need not have an apiVersion.
func AboutLease(o object.Object) bool {
	about := &Core(o).InvolvedObject
	return about.Kind == "Lease" && (about.APIVersion == "" || strings.HasPrefix(about.APIVersion, coordinationv1.GroupName+"/"))
}

// Equal reports whether a write of next over current changes nothing, and so makes no new version.
func Equal(next, current object.Object) bool {
	a, b := *Core(next), Core(current)
	if !object.SameMetadata(&a.ObjectMeta, &b.ObjectMeta) || !object.SameEntries(a.ManagedFields, b.ManagedFields) {
		return false
	}
	a.TypeMeta, a.ObjectMeta = b.TypeMeta, b.ObjectMeta
	return equality.Semantic.DeepEqual(&a, b)
}
