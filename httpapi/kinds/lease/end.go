package lease

import (
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
)

// End returns when a Lease runs out, by its holder's clock, and false if it has no duration or no time. It counts from the later of
// renewTime and acquireTime, because some locks, such as k8slock's, write only the latter.
func End(spec *coordinationv1.LeaseSpec) (time.Time, bool) {
	from := spec.RenewTime
	if from == nil || from.Before(spec.AcquireTime) {
		from = spec.AcquireTime
	}
	if from == nil || spec.LeaseDurationSeconds == nil {
		return time.Time{}, false
	}
	return from.Add(time.Duration(*spec.LeaseDurationSeconds) * time.Second), true
}
