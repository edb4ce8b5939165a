package decide

import (
	"slices"
	"strings"

	coordinationv1 "k8s.io/api/coordination/v1"
	coordinationv1beta1 "k8s.io/api/coordination/v1beta1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/httpapi/kinds/event"
	"github.com/leasehold/leasehold/httpapi/kinds/lease"
	"github.com/leasehold/leasehold/httpapi/kinds/namespace"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
)

// parts separates what renewals, takeovers and deletions write from the rest of a stored object.
type parts struct {
	holder     coordinationv1.Lease // only the holders' names, the strategy, and the annotations with lease.AnnotationPrefix
	holderSize int                  // the bytes that these take in the object
	managers   []metav1.ManagedFieldsEntry
	renewed    *metav1.MicroTime
	unknown    int         // bytes in fields of a newer kube-apiserver
	rest       sizedObject // also without the marks of a deletion, the spec's times and the counters
}

type sizedObject interface {
	object.Object
	Size() int
}

// split returns the parts of a stored object, and whether it could be read.
func split(resource string, data []byte) (p parts, ok bool) {
	if p.rest, ok = decodeStored(resource, data); !ok {
		return p, false
	}
	p.unknown = len(data) - p.rest.Size()

	meta := object.Meta(p.rest)
	p.managers, meta.ManagedFields = meta.ManagedFields, nil
	meta.DeletionTimestamp, meta.DeletionGracePeriodSeconds, meta.Generation = nil, nil, 0
	for _, mark := range []string{metav1.FinalizerOrphanDependents, metav1.FinalizerDeleteDependents} {
		if i := slices.Index(meta.Finalizers, mark); i >= 0 { // only once: validation allows duplicates
			meta.Finalizers = slices.Delete(meta.Finalizers, i, i+1)
		}
	}
	switch o := p.rest.(type) {
	case *coordinationv1.Lease:
		p.takeHolder(o)
		p.renewed, o.Spec = o.Spec.RenewTime, coordinationv1.LeaseSpec{}
	case *coordinationv1beta1.LeaseCandidate:
		p.renewed, o.Spec.RenewTime, o.Spec.PingTime = o.Spec.RenewTime, nil, nil
	case *corev1.Namespace:
		o.Status.Phase = ""
	}
	return p, true
}

// takeHolder sets holder and holderSize, and removes the holder's annotations from l.
func (p *parts) takeHolder(l *coordinationv1.Lease) {
	p.holder.Spec = coordinationv1.LeaseSpec{HolderIdentity: l.Spec.HolderIdentity, PreferredHolder: l.Spec.PreferredHolder, Strategy: l.Spec.Strategy}
	before := l.ObjectMeta.Size()
	for key, value := range l.Annotations {
		if strings.HasPrefix(key, lease.AnnotationPrefix) {
			metav1.SetMetaDataAnnotation(&p.holder.ObjectMeta, key, value)
			delete(l.Annotations, key)
		}
	}
	p.holderSize = p.holder.Spec.Size() + before - l.ObjectMeta.Size()
}

func decodeStored(resource string, data []byte) (o sizedObject, ok bool) {
	switch resource {
	case "leases":
		o = new(coordinationv1.Lease)
	case "leasecandidates":
		o = new(coordinationv1beta1.LeaseCandidate)
	case namespace.Resource:
		o = new(corev1.Namespace)
	case event.Resource:
		o = new(corev1.Event)
	}
	return o, o != nil && o.Unmarshal(data) == nil
}
