package namespace

import (
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/httpapi/kinds/object"
)

// Delete returns the effect of a delete of current, in the same form as object.Delete. The first delete makes the namespace
// Terminating. Further ones change nothing until its contents are gone.
func Delete(current *corev1.Namespace, options *metav1.DeleteOptions, now time.Time) (shown, kept object.Object) {
	if current.DeletionTimestamp != nil {
		if Held(current) {
			return current, current
		}
		return object.Delete(current, options, now)
	}
	next := current.DeepCopy()
	PrepareAny(next, current, now)
	deleted := object.Moment(now)
	next.DeletionTimestamp = &deleted
	next.Status.Phase = corev1.NamespaceTerminating
	next.Finalizers = object.FinalizersForDelete(current.Finalizers, options)
	holders := object.Holders(next.Finalizers)
	if len(holders) == len(next.Finalizers) {
		return next, next
	}
	stored := next.DeepCopy()
	stored.Finalizers = holders
	return next, stored
}

// Held reports whether the deletion of a Namespace waits until its contents are gone, or for another finalizer of its spec.
func Held(n *corev1.Namespace) bool { return len(n.Spec.Finalizers) > 0 }
