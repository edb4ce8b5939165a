package decide

import (
	"cmp"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/bound"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
)

// These errors name the resource or the kind, as kube-apiserver does: the kind for validation errors and for failed preconditions of a
// delete, else the resource.

// NotFound is the error for an object that does not exist.
func (k *Kind) NotFound(name string) error { return apierrors.NewNotFound(k.Resource, name) }

// AlreadyExists is the error for a create whose name is taken. leaving means that the object with that name is being deleted. Clients
// rely on both messages: after one they wait until the object is gone, after the other they try another name.
func (k *Kind) AlreadyExists(next object.Object, leaving bool) error {
	refusal := apierrors.NewAlreadyExists(k.Resource, next.GetName())
	if next.GetGenerateName() != "" {
		refusal = apierrors.NewGenerateNameConflict(k.Resource, next.GetName(), 1)
	}
	if leaving {
		refusal.ErrStatus.Message = "object is being deleted: " + refusal.ErrStatus.Message
	}
	return refusal
}

// noSuchNamespace is the error for a create in a namespace with an invalid name. Any valid name will do.
func noSuchNamespace(name string) error {
	return apierrors.NewNotFound(schema.GroupResource{Resource: "namespaces"}, name)
}

// conflict is the error for a write that was made from an older version, or for an object with another uid.
func (k *Kind) conflict(name string, cause error) error {
	return apierrors.NewConflict(k.Resource, name, cause)
}

// preconditionFailed is the error for a delete whose preconditions do not hold.
func (k *Kind) preconditionFailed(name, what, given, recorded, advice string) error {
	return apierrors.NewConflict(schema.GroupResource{Group: k.storedKind().Group, Resource: k.Kind.Kind}, name, fmt.Errorf(
		"the %s in the precondition (%s) does not match the %s in record (%s). %s", what, given, what, recorded, advice))
}

// errModified is the cause of a conflict over the resourceVersion. Clients rely on its text.
var errModified = errors.New("the object has been modified; please apply your changes to the latest version and try again")

// Invalid is the error for an object that failed validation.
func (k *Kind) Invalid(name string, found field.ErrorList) error {
	return apierrors.NewInvalid(k.storedKind(), name, bound.Faults(found))
}

// storedKind is the kind that errors name, also for a view.
func (k *Kind) storedKind() schema.GroupKind {
	if k.View {
		return k.Twin.GroupKind()
	}
	return k.GroupKind()
}

// versionRequired is the error for an update without a resourceVersion.
func (k *Kind) versionRequired(name string) error {
	return apierrors.NewInvalid(schema.GroupKind{Group: k.Group, Kind: k.Resource.Resource}, name, field.ErrorList{
		field.Invalid(field.NewPath("metadata").Child("resourceVersion"), 0, "must be specified for an update"),
	})
}

// NamespaceTerminating is the error of admit, with the text of kube-apiserver. Clients recognize it by its cause.
func (k *Kind) NamespaceTerminating(next object.Object) error {
	name := next.GetNamespace()
	err := apierrors.NewForbidden(k.Resource, cmp.Or(next.GetName(), next.GetGenerateName(), "Unknown"),
		fmt.Errorf("unable to create new content in namespace %s because it is being terminated", name))
	err.ErrStatus.Details.Causes = []metav1.StatusCause{{
		Type: corev1.NamespaceTerminatingCause, Message: fmt.Sprintf("namespace %s is being terminated", name), Field: "metadata.namespace",
	}}
	return err
}

// wrongUID is the error for an update with a uid that is not the stored object's. recorded is "" if there is no object.
func (k *Kind) wrongUID(key fsm.Key, given, recorded string) error {
	return k.conflict(key.Name, fmt.Errorf("StorageError: invalid object, Code: 4, Key: /registry/%s/%s, ResourceVersion: 0, "+
		"AdditionalErrorMsg: Precondition failed: UID in precondition: %s, UID in object meta: %s", key.Resource, key, given, recorded))
}

// Readable is the error for a delete that is limited to unreadable objects, if the object can be read.
func (k *Kind) Readable(key fsm.Key) error {
	return k.conflict(key.Name, fmt.Errorf("StorageError: invalid object, Code: 4, Key: /registry/%s/%s, ResourceVersion: 0, "+
		"AdditionalErrorMsg: unsafe deletion is not allowed because the object is decodable from storage", key.Resource, key))
}
