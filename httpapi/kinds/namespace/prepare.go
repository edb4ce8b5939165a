package namespace

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/leasehold/leasehold/httpapi/kinds/object"
)

// PrepareCreate sets the status of a new Namespace, and the finalizer that delays its deletion until it is empty. The Namespace
// must have its name already, also if that is generated.
func PrepareCreate(next *corev1.Namespace) {
	next.Status = corev1.NamespaceStatus{Phase: corev1.NamespaceActive}
	if !slices.Contains(next.Spec.Finalizers, corev1.FinalizerKubernetes) {
		next.Spec.Finalizers = append(next.Spec.Finalizers, corev1.FinalizerKubernetes)
	}
	setDefaults(next)
}

// Each part of a Namespace is changed at a path of its own. PrepareUpdate, for the Namespace itself, keeps the finalizers of its spec
// and its status; PrepareStatus, for namespaces/status, keeps the spec; PrepareFinalize, for namespaces/finalize, keeps the status.

func PrepareUpdate(next, current *corev1.Namespace, now time.Time) {
	PrepareAny(next, current, now)
	next.Spec, next.Status = current.Spec, current.Status
}

func PrepareStatus(next, current *corev1.Namespace, now time.Time) {
	PrepareAny(next, current, now)
	next.Spec = current.Spec
}

func PrepareFinalize(next, current *corev1.Namespace, now time.Time) {
	PrepareAny(next, current, now)
	next.Status = current.Status
}

// PrepareAny keeps no part of current. It sets the creationTimestamp on the first write to an implied Namespace, since that write
// creates it.
func PrepareAny(next, current *corev1.Namespace, now time.Time) {
	if current.CreationTimestamp.IsZero() {
		next.CreationTimestamp = object.Moment(now)
	}
}
