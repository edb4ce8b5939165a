package object

import (
	"k8s.io/apimachinery/pkg/api/validate/content"
	"k8s.io/apimachinery/pkg/api/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/leasehold/leasehold/httpapi/internal/bound"
)

var metadataPath = field.NewPath("metadata")

// Validate returns the faults in the metadata of a new object, after PrepareCreate. name is the kind's rule for names. The order of
// the errors is that of kube-apiserver: name, labels, annotations, owners, finalizers.
func Validate(next *metav1.ObjectMeta, name validation.ValidateNameFunc) field.ErrorList {
	return validation.ValidateObjectMeta(fewControllers(next), true, name, metadataPath)
}

// ValidateGlobal is Validate for a cluster-scoped kind.
func ValidateGlobal(next *metav1.ObjectMeta, name validation.ValidateNameFunc) field.ErrorList {
	return validation.ValidateObjectMeta(fewControllers(next), false, name, metadataPath)
}

// ValidateUpdate returns the faults in next as the successor of current, after PrepareUpdate. Both have their resourceVersion set;
// a next without one is rejected. The rules for a new object apply, except that of the kind for names: any name is valid that can
// be part of a path. Each fault is returned once. Metadata that equals current's was valid when it was written, and is not checked
// again.
func ValidateUpdate(next, current *metav1.ObjectMeta) field.ErrorList {
	return validateUpdate(next, current, true)
}

// ValidateGlobalUpdate is ValidateUpdate for a cluster-scoped kind.
func ValidateGlobalUpdate(next, current *metav1.ObjectMeta) field.ErrorList {
	return validateUpdate(next, current, false)
}

func validateUpdate(next, current *metav1.ObjectMeta, namespaced bool) field.ErrorList {
	if next.ResourceVersion != "" && SameMetadata(next, current) && sameManagers(next.ManagedFields, current.ManagedFields) {
		return nil
	}
	next = fewControllers(next)
	found := validation.ValidateObjectMeta(next, namespaced, PathSegment, metadataPath)
	return distinct(bound.Faults(append(found, validation.ValidateObjectMetaUpdate(next, current, metadataPath)...)))
}

// ValidateTime rejects a time whose year, in UTC, is not within 0 to 9999. kube-apiserver accepts such a time, but clients cannot
// decode it in JSON, nor a list that contains it: a single Lease could stop all informers.
func ValidateTime(t *metav1.MicroTime, path *field.Path) field.ErrorList {
	if t == nil {
		return nil
	}
	if year := t.UTC().Year(); year < 0 || year > 9999 {
		return field.ErrorList{field.Invalid(path, t.UTC().String(), "must be in the years 0 to 9999, in UTC")}
	}
	return nil
}

// PathSegment is the rule for names that holds for every kind.
func PathSegment(name string, prefix bool) []string {
	if prefix {
		return content.IsPathSegmentPrefix(name)
	}
	return content.IsPathSegmentName(name)
}

// distinct keeps the first of errors that read the same.
func distinct(errs field.ErrorList) field.ErrorList {
	var kept field.ErrorList
	known := map[string]bool{}
	for _, err := range errs {
		if text := err.Error(); !known[text] {
			known[text] = true
			kept = append(kept, err)
		}
	}
	return kept
}

// fewControllers returns meta, or a copy whose owners end after the tenth controller. Two are a fault already, and for each further
// one the library writes a message with the name of the first, which can have megabytes.
func fewControllers(meta *metav1.ObjectMeta) *metav1.ObjectMeta {
	controllers := 0
	for i := range meta.OwnerReferences {
		if controls := meta.OwnerReferences[i].Controller; controls != nil && *controls {
			controllers++
		}
		if controllers > 10 {
			few := *meta
			few.OwnerReferences = meta.OwnerReferences[:i]
			return &few
		}
	}
	return meta
}
