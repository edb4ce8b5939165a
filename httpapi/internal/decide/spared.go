package decide

import (
	"bytes"
	"maps"
	"regexp"
	"slices"
	"strings"

	coordinationv1 "k8s.io/api/coordination/v1"
	coordinationv1beta1 "k8s.io/api/coordination/v1beta1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/kinds/event"
	"github.com/leasehold/leasehold/httpapi/kinds/namespace"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
)

// What an object may hold whatever the quota, in bytes. Both bound sizes and not steps, so repeated growth gains nothing.
const (
	// holderBytes is for the holders' names, the strategy, the managers of the spec, and the annotations of leasehold lock and leaselock.
	// A name of 253 bytes and three managers fit.
	holderBytes = 1 << 10
	// renewedBytes is for the other metadata of an object that is being renewed: a kubelet may add its owner then.
	renewedBytes = 512
)

const electorPrefix = "leasehold/"

// electorFields matches the fields of a manager that has written no other metadata than annotations with electorPrefix.
var electorFields = regexp.MustCompile(`^\{"f:metadata":\{"f:annotations":\{(,|"\.":\{\}|"f:` + electorPrefix + `[^"]*":\{\})*\}\}[,}]`)

// Spared reports whether a command that adds bytes is a renewal, a takeover or a step of a deletion, which a full store still takes.
// current is nil for a create.
func Spared(current *fsm.Object, command *fsm.Command) bool {
	if current == nil { // the deletion of an implied namespace creates it
		var next corev1.Namespace
		return command.Key.Resource == namespace.Resource && next.Unmarshal(command.Object) == nil && next.DeletionTimestamp != nil
	}
	if len(command.Object)-len(current.Data) > 2*holderBytes { // more than all that weigh leaves out
		return false
	}
	before, renewedBefore, ok := weigh(command.Key.Resource, current.Data, withManagers)
	if !ok {
		return false
	}
	after, renewedAfter, ok := weigh(command.Key.Resource, command.Object, withManagers)
	return ok && (after <= before || after <= renewedBytes && !renewedAfter.Equal(renewedBefore))
}

// Whether weigh counts managedFields.
const withManagers, withoutManagers = true, false

// weigh returns the bytes of a stored object without the marks of its deletion, its times and counters, and up to holderBytes of what
// else a takeover writes. It also returns the object's renewTime, and whether the object could be read.
func weigh(resource string, data []byte, managers bool) (weight int, renewed *metav1.MicroTime, ok bool) {
	var o interface {
		object.Object
		Size() int
	}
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
	if o == nil || o.Unmarshal(data) != nil {
		return 0, nil, false
	}
	unknown := len(data) - o.Size() // fields of a newer kube-apiserver

	meta := object.Meta(o)
	if !managers {
		meta.ManagedFields = nil
	}
	meta.DeletionTimestamp, meta.DeletionGracePeriodSeconds, meta.Generation = nil, nil, 0
	for _, mark := range []string{metav1.FinalizerOrphanDependents, metav1.FinalizerDeleteDependents} {
		if i := slices.Index(meta.Finalizers, mark); i >= 0 { // only once: validation allows duplicates
			meta.Finalizers = slices.Delete(meta.Finalizers, i, i+1)
		}
	}
	var spec coordinationv1.LeaseSpec
	switch o := o.(type) {
	case *coordinationv1.Lease:
		spec, o.Spec = o.Spec, coordinationv1.LeaseSpec{}
		renewed = spec.RenewTime
	case *coordinationv1beta1.LeaseCandidate:
		renewed, o.Spec.RenewTime, o.Spec.PingTime = o.Spec.RenewTime, nil, nil
	case *corev1.Namespace:
		o.Status.Phase = ""
	}

	holder := (&coordinationv1.LeaseSpec{HolderIdentity: spec.HolderIdentity, PreferredHolder: spec.PreferredHolder, Strategy: spec.Strategy}).Size()
	holder += meta.Size()
	maps.DeleteFunc(meta.Annotations, func(key, _ string) bool { return resource == "leases" && strings.HasPrefix(key, electorPrefix) })
	holder -= meta.Size()
	seen := make(map[string]bool)
	for _, entry := range meta.ManagedFields {
		other := fieldsBesideSpec(entry.FieldsV1)
		if other > 0 {
			if fields := string(entry.FieldsV1.GetRawBytes()[:other]); seen[fields] {
				other = 0 // a further holder applies the same metadata
			} else {
				seen[fields] = true
			}
		}
		holder += entry.Size() - other
		weight += other
	}
	meta.ManagedFields = nil
	return weight + unknown + o.Size() + max(0, holder-holderBytes), renewed, true
}

// fieldsBesideSpec returns how many bytes of a manager's fields name others than those that a takeover writes. The keys are sorted, so the spec
// follows the metadata.
func fieldsBesideSpec(fields *metav1.FieldsV1) int {
	if fields == nil || electorFields.Match(fields.GetRawBytes()) {
		return 0
	}
	raw := fields.GetRawBytes()
	if i := bytes.LastIndex(raw, []byte(`"f:spec":`)); i >= 0 {
		raw = raw[:i]
	}
	return max(0, len(raw)-len("{"))
}
