package election

import (
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// MarkKey is the annotation that names a holder whose work stops before its duration ends. Only its release removes it, so it outlasts
// another client that clears or replaces the holder.
const MarkKey = "leasehold/stops-in-time"

// Renew makes next a renewal by identity, and reports whether identity was its holder.
func Renew(next *coordinationv1.Lease, identity string, duration time.Duration, wall time.Time) (held bool) {
	held = Holder(next) == identity
	seconds := int32(duration / time.Second)
	next.Spec.RenewTime = nextRenewTime(next, held, duration, wall)
	next.Spec.HolderIdentity = &identity
	next.Spec.LeaseDurationSeconds = &seconds
	metav1.SetMetaDataAnnotation(&next.ObjectMeta, MarkKey, identity)
	return held
}

// nextRenewTime is later than the stored one even if this host's clock is behind, because only that proves a handover to a waiter that has
// missed the release. A time that is more than a duration ahead is dropped instead, so that one wrong clock does not affect all later holders.
func nextRenewTime(current *coordinationv1.Lease, held bool, duration time.Duration, wall time.Time) *metav1.MicroTime {
	last := current.Spec.RenewTime
	if last == nil {
		return stored(wall)
	}
	least, mostAhead := last.Add(time.Microsecond), duration
	if held {
		least = last.Truncate(time.Second).Add(time.Second)   // client-go sees a renewal only by another second
		mostAhead = longer(duration, storedDuration(current)) // Leasehold lets only a later time undo a longer duration
	}
	if wall.Before(least) && last.Sub(wall) <= mostAhead {
		return stored(least)
	}
	return stored(wall)
}

// Release makes next a release by identity, whose work must have ended. It reports whether that may be written: if identity is the holder,
// or if another client has cleared it. Its renewTime is later than the stored one whatever the clock says, because that is what proves it.
func Release(next *coordinationv1.Lease, identity string, wall time.Time) (ours bool) {
	ours = claimant(next) == identity
	released := stored(wall)
	if last := next.Spec.RenewTime; !later(released, last) {
		released = stored(last.Add(time.Microsecond))
	}
	next.Spec.HolderIdentity = new(string) // as client-go does
	next.Spec.RenewTime = released
	delete(next.Annotations, MarkKey)
	return ours
}

// Holder returns "" for a Lease without a holder.
func Holder(lease *coordinationv1.Lease) string {
	if lease.Spec.HolderIdentity == nil {
		return ""
	}
	return *lease.Spec.HolderIdentity
}

// claimant returns who may be working according to a version: its holder, or else the holder that has not confirmed its release.
func claimant(lease *coordinationv1.Lease) string {
	if holder := Holder(lease); holder != "" {
		return holder
	}
	return lease.Annotations[MarkKey]
}

// transitions returns -1 for a Lease that nobody has acquired.
func transitions(lease *coordinationv1.Lease) int64 {
	if lease.Spec.LeaseTransitions == nil {
		return -1
	}
	return int64(*lease.Spec.LeaseTransitions)
}

// storedDuration returns 0 for a Lease that states none.
func storedDuration(lease *coordinationv1.Lease) time.Duration {
	if seconds := lease.Spec.LeaseDurationSeconds; seconds != nil && *seconds > 0 {
		return time.Duration(*seconds) * time.Second
	}
	return 0
}

// stored returns a time as the server stores it.
func stored(wall time.Time) *metav1.MicroTime {
	return &metav1.MicroTime{Time: wall.Truncate(time.Microsecond)}
}

// later reports whether a is set, and is after b if that is set too.
func later(a, b *metav1.MicroTime) bool { return a != nil && (b == nil || b.Before(a)) }
