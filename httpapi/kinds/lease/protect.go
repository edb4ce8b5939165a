package lease

import (
	"fmt"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/utils/ptr"
)

// A contender that starts after a Lease was deleted, freed or shortened cannot know that its holder still works. So the server protects
// the holders of leasehold lock and leaselock.Lead. These are the only rules of this package that kube-apiserver does not have.

// Placeholder is the holder to which docs/operations/leases.md gives the Lease of a stuck one.
const Placeholder = "evicted"

// CheckDelete returns an error if current has a protected holder.
func CheckDelete(current *coordinationv1.Lease, now time.Time) error {
	if !protected(current, now) {
		return nil
	}
	end, _ := End(&current.Spec)
	remedy := fmt.Sprintf(`To take the Lease from it safely, evict it (kubectl -n %s patch lease %s -p '{"spec":{"holderIdentity":%q}}')`,
		current.Namespace, current.Name, Placeholder)
	if holder(current) == Placeholder {
		remedy = "It has been evicted"
	}
	return fmt.Errorf("its holder %.300q may still be running, so deleting, freeing or shortening the Lease could start a second one. %s. "+
		"Without renewals, this protection ends at %s. To delete the Lease anyway, use kubectl delete --force",
		mark(current), remedy, end.UTC().Add(time.Second).Format(time.RFC3339))
}

// CheckUpdate returns an error if next would let a contender start before the protected holder of current has stopped. whole means that
// the client has sent all of next, as electors do; a patch is never an elector's.
func CheckUpdate(next, current *coordinationv1.Lease, whole bool, now time.Time) error {
	switch {
	case !protected(current, now), whole && byElector(next, current):
		return nil
	case lastsAsLong(next, current) && protected(next, now) && mark(next) == mark(current):
		return nil
	case lastsAsLong(next, current) && whole && isTakeover(next, current): // client-go's, which can come a second early
		return nil
	}
	return CheckDelete(current, now)
}

// protected reports whether the marked holder of a Lease may be working. Other electors keep the mark of a holder that has crashed, so it
// counts only beside that holder or the placeholder.
func protected(lease *coordinationv1.Lease, now time.Time) bool {
	return mark(lease) != "" && (holder(lease) == mark(lease) || holder(lease) == Placeholder) && running(lease, now)
}

// running reports whether a Lease has not expired. A time that is more than a duration ahead does not count, so a wrong clock protects a
// dead holder for at most two durations.
func running(lease *coordinationv1.Lease, now time.Time) bool {
	end, expires := End(&lease.Spec)
	return expires && end.After(now) && end.Sub(now) <= 2*duration(lease)
}

// lastsAsLong reports whether next makes contenders wait at least as long as current does.
func lastsAsLong(next, current *coordinationv1.Lease) bool {
	nextEnd, _ := End(&next.Spec)
	currentEnd, _ := End(&current.Spec)
	return duration(next) >= duration(current) && !nextEnd.Before(currentEnd)
}

// isTakeover reports whether next begins the term of another holder.
func isTakeover(next, current *coordinationv1.Lease) bool {
	return holder(next) != "" && holder(next) != holder(current) && !next.Spec.RenewTime.Equal(current.Spec.RenewTime) &&
		ptr.Deref(next.Spec.LeaseTransitions, -1) > ptr.Deref(current.Spec.LeaseTransitions, -1)
}

// byElector reports whether next is a renewal, a release or a takeover by lock or Lead. They wait by their own clocks, so they are not
// held to this node's.
func byElector(next, current *coordinationv1.Lease) bool {
	if next.Spec.RenewTime == nil || next.Spec.RenewTime.Equal(current.Spec.RenewTime) {
		return false
	}
	later := current.Spec.RenewTime == nil || current.Spec.RenewTime.Before(next.Spec.RenewTime)
	sameTerm := holder(current) == mark(current) && next.Spec.AcquireTime.Equal(current.Spec.AcquireTime)
	switch holder(next) {
	case "":
		return sameTerm && later && mark(next) == ""
	case holder(current): // its clock may have been set back, or it undoes an edit that made the duration longer
		return sameTerm && (later || mark(next) == mark(current) && duration(next) >= duration(current))
	}
	return mark(next) == holder(next) && isTakeover(next, current)
}

func mark(lease *coordinationv1.Lease) string { return lease.Annotations[MarkAnnotation] }

func holder(lease *coordinationv1.Lease) string { return ptr.Deref(lease.Spec.HolderIdentity, "") }

func duration(lease *coordinationv1.Lease) time.Duration {
	return time.Duration(ptr.Deref(lease.Spec.LeaseDurationSeconds, 0)) * time.Second
}
