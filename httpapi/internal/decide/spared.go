package decide

import (
	"bytes"
	"regexp"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/kinds/lease"
	"github.com/leasehold/leasehold/httpapi/kinds/namespace"
)

// What an object may hold whatever the quota, in bytes. Both bound sizes and not steps, so repeated growth gains nothing.
const (
	// holderBytes is for the holders' names, the strategy, the managers of the spec, and the annotations of leasehold lock and leaselock.
	// A name of 253 bytes and three managers fit.
	holderBytes = 1 << 10
	// renewedBytes is for the other metadata of an object that is being renewed: a kubelet may add its owner then.
	renewedBytes = 512
)

// electorFields matches the fields of a manager that has written no other metadata than annotations with lease.AnnotationPrefix.
var electorFields = regexp.MustCompile(`^\{"f:metadata":\{"f:annotations":\{(,|"\.":\{\}|"f:` + lease.AnnotationPrefix + `[^"]*":\{\})*\}\}[,}]`)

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
	before, renewedBefore, ok := weigh(command.Key.Resource, current.Data)
	if !ok {
		return false
	}
	after, renewedAfter, ok := weigh(command.Key.Resource, command.Object)
	return ok && (after <= before || after <= renewedBytes && !renewedAfter.Equal(renewedBefore))
}

// weigh returns the bytes of a stored object without the marks of its deletion, its times and counters, and up to holderBytes of what
// else a takeover writes. It also returns the object's renewTime, and whether the object could be read.
func weigh(resource string, data []byte) (weight int, renewed *metav1.MicroTime, ok bool) {
	p, ok := split(resource, data)
	if !ok {
		return 0, nil, false
	}
	holder := p.holderSize
	seen := make(map[string]bool)
	for _, entry := range p.managers {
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
	return weight + p.unknown + p.rest.Size() + max(0, holder-holderBytes), p.renewed, true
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
