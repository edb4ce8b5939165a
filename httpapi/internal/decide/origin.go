package decide

import (
	coordinationv1 "k8s.io/api/coordination/v1"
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
