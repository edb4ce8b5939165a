package decide

import (
	"slices"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/httpapi/kinds/object"
)

// Origin tells where a write comes from, and so whether a garbage collector will remove the finalizers orphan and foregroundDeletion.
// See docs/decisions/0011-cascades-end-at-once.md.
type Origin int

const (
	// Standalone means that there is no garbage collector. Its finalizers hold nothing.
	Standalone Origin = iota
	// BesideKubernetes is a direct write to a node that also serves a Kubernetes cluster. A delete adds no such finalizer, but those
	// that are stored hold the object.
	BesideKubernetes
	// ThroughKubernetes is a write that kube-apiserver has forwarded. The finalizers work as they do there.
	ThroughKubernetes
)

// awaited returns the finalizers that hold current even if they are the garbage collector's.
func (k *Kind) awaited(current object.Object, origin Origin) []string {
	switch {
	case origin == Standalone || k.Resource.Group != coordinationv1.GroupName: // the cluster sees no other group
		return nil
	case origin == BesideKubernetes:
		return current.GetFinalizers()
	}
	return []string{metav1.FinalizerOrphanDependents, metav1.FinalizerDeleteDependents}
}

// protectDependents rejects a direct delete that asks to orphan the dependents, unless current already has that finalizer. The object
// would vanish without it, and the cluster's garbage collector would delete the dependents.
func (k *Kind) protectDependents(current object.Object, options *metav1.DeleteOptions, origin Origin) error {
	if origin != BesideKubernetes || k.Resource.Group != coordinationv1.GroupName {
		return nil
	}
	stored := current.GetFinalizers()
	wanted := object.FinalizersForDelete(stored, options)
	if !slices.Contains(wanted, metav1.FinalizerOrphanDependents) || slices.Contains(stored, metav1.FinalizerOrphanDependents) {
		return nil
	}
	return apierrors.NewBadRequest("the Kubernetes cluster's garbage collector would delete the dependents instead of orphaning them: " +
		"send this delete to kube-apiserver, or omit --cascade=orphan")
}
