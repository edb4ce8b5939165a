package lease

import (
	coordinationv1 "k8s.io/api/coordination/v1"

	"github.com/leasehold/leasehold/httpapi/kinds/object"
)

// Equal reports whether a write of next over current changes nothing, and so makes no new version. Absent and empty maps and lists
// are equal, and so are times of one instant in different zones. The kind, apiVersion and resourceVersion are not compared, since
// they are not stored. Entries of managedFields may differ in their times.
func Equal(next, current *coordinationv1.Lease) bool {
	return sameSpec(&next.Spec, &current.Spec) &&
		object.SameMetadata(&next.ObjectMeta, &current.ObjectMeta) &&
		object.SameEntries(next.ManagedFields, current.ManagedFields)
}

// sameSpec reports whether two specs are equal; times are compared as instants.
func sameSpec(next, current *coordinationv1.LeaseSpec) bool {
	return object.Same(next.HolderIdentity, current.HolderIdentity) &&
		object.Same(next.LeaseDurationSeconds, current.LeaseDurationSeconds) &&
		next.AcquireTime.Equal(current.AcquireTime) &&
		next.RenewTime.Equal(current.RenewTime) &&
		object.Same(next.LeaseTransitions, current.LeaseTransitions) &&
		object.Same(next.Strategy, current.Strategy) &&
		object.Same(next.PreferredHolder, current.PreferredHolder)
}
