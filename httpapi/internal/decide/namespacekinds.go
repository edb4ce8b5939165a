package decide

import (
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"

	"github.com/leasehold/leasehold/httpapi/internal/fieldmanager"
	"github.com/leasehold/leasehold/httpapi/kinds/namespace"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
	"github.com/leasehold/leasehold/httpapi/media"
)

// NamespaceKinds holds the kind Namespace for each of its paths. They differ in the fields that a write can change.
type NamespaceKinds struct {
	Whole, Status, Finalize *Kind
	Own                     *Kind // for the server's own writes, which can change everything
}

type (
	prepareNamespace  = func(next, current *corev1.Namespace, now time.Time)
	validateNamespace = func(next, current *corev1.Namespace) field.ErrorList
)

// Namespaces returns the kind Namespace for each of its paths.
func Namespaces() (kinds NamespaceKinds, err error) {
	spec, status := fieldpath.MakePathOrDie("spec"), fieldpath.MakePathOrDie("status")
	for _, variant := range []struct {
		kind        **Kind
		subresource string
		prepare     prepareNamespace
		validate    validateNamespace
		reset       []fieldpath.Path
	}{
		{&kinds.Whole, "", namespace.PrepareUpdate, namespace.ValidateUpdate, []fieldpath.Path{status, fieldpath.MakePathOrDie("spec", "finalizers")}},
		{&kinds.Status, "status", namespace.PrepareStatus, namespace.ValidateStatus, []fieldpath.Path{spec}},
		{&kinds.Finalize, "finalize", namespace.PrepareFinalize, namespace.ValidateFinalize, []fieldpath.Path{status}},
		{&kinds.Own, "status", namespace.PrepareAny, namespace.ValidateUpdate, []fieldpath.Path{spec}},
	} {
		if *variant.kind, err = newNamespaceKind(variant.prepare, variant.validate); err != nil {
			return kinds, err
		}
		(*variant.kind).Subresource = variant.subresource
		if (*variant.kind).Fields, err = fieldmanager.NewFor(namespace.Kind, variant.subresource, variant.reset...); err != nil {
			return kinds, fmt.Errorf("namespaces: %w", err)
		}
	}
	return kinds, nil
}

func newNamespaceKind(prepare prepareNamespace, validate validateNamespace) (*Kind, error) {
	rules := rulesOf(namespace.ValidateCreate, validate, namespace.Equal)
	rules.lifecycle = lifecycle{
		PrepareCreate: func(next object.Object) { namespace.PrepareCreate(next.(*corev1.Namespace)) },
		prepareUpdate: func(next, current object.Object, now time.Time) {
			prepare(next.(*corev1.Namespace), current.(*corev1.Namespace), now)
		},
		delete: func(current object.Object, options *metav1.DeleteOptions, now time.Time) (shown, kept object.Object) {
			return namespace.Delete(current.(*corev1.Namespace), options, now)
		},
		held: func(o object.Object) bool { return namespace.Held(o.(*corev1.Namespace)) },
	}
	return &Kind{Codec: media.Namespaces, rules: rules, Resource: schema.GroupResource{Resource: namespace.Resource}, Global: true, Existing: true, Unconditional: true}, nil
}
