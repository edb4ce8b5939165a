package namespace

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/leasehold/leasehold/httpapi/kinds/object"
)

// ValidateCreate returns the faults of a new Namespace.
func ValidateCreate(next *corev1.Namespace) field.ErrorList {
	errs := object.ValidateGlobal(&next.ObjectMeta, validation.ValidateNamespaceName)
	return append(errs, validateFinalizers(next)...)
}

// ValidateUpdate returns the faults of next as the successor of current.
func ValidateUpdate(next, current *corev1.Namespace) field.ErrorList {
	before := current.ObjectMeta
	if before.CreationTimestamp.IsZero() { // current was implied, and next creates it
		before.CreationTimestamp = next.CreationTimestamp
	}
	return object.ValidateGlobalUpdate(&next.ObjectMeta, &before)
}

// ValidateStatus is ValidateUpdate for namespaces/status: the phase must agree with the deletionTimestamp.
func ValidateStatus(next, current *corev1.Namespace) field.ErrorList {
	errs, path := ValidateUpdate(next, current), field.NewPath("status", "Phase")
	switch {
	case next.DeletionTimestamp.IsZero() && next.Status.Phase != corev1.NamespaceActive:
		errs = append(errs, field.Invalid(path, next.Status.Phase, "may only be 'Active' if `deletionTimestamp` is empty"))
	case !next.DeletionTimestamp.IsZero() && next.Status.Phase != corev1.NamespaceTerminating:
		errs = append(errs, field.Invalid(path, next.Status.Phase, "may only be 'Terminating' if `deletionTimestamp` is not empty"))
	}
	return errs
}

// ValidateFinalize is ValidateUpdate for namespaces/finalize.
func ValidateFinalize(next, current *corev1.Namespace) field.ErrorList {
	return append(ValidateUpdate(next, current), validateFinalizers(next)...)
}

func validateFinalizers(n *corev1.Namespace) (errs field.ErrorList) {
	for i, finalizer := range n.Spec.Finalizers {
		name, path := string(finalizer), field.NewPath("spec", "finalizers").Index(i)
		errs = append(errs, validation.ValidateFinalizerName(name, path)...)
		errs = append(errs, object.ValidateQualifiedFinalizer(name, path)...)
	}
	return errs
}

// Equal reports whether a write of next over current changes nothing, and so makes no new version.
func Equal(next, current *corev1.Namespace) bool {
	return equality.Semantic.DeepEqual(&next.Spec, &current.Spec) &&
		equality.Semantic.DeepEqual(&next.Status, &current.Status) &&
		object.SameMetadata(&next.ObjectMeta, &current.ObjectMeta) &&
		object.SameEntries(next.ManagedFields, current.ManagedFields)
}
