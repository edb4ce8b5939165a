package election

import (
	"math"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/cmd/internal/lastrun"
)

// Forever is the limit of a waiter that never gives up, and the wait for a Lease that never expires. Adding a wait to it cannot overflow.
const Forever = 100 * 365 * 24 * time.Hour

// Waiter follows the versions of one Lease, which must come in their order. Each argument named now is the time since the wait began, on
// a clock that never goes back, and so is each field and result that ends in At. Call Observe before any other method.
//
// Invariant: at FreeAt, the work of every holder that the waiter has seen has stopped, unless the Lease has changed since Last.
type Waiter struct {
	Identity string        // never used by another waiter
	Duration time.Duration // the waiter's own lease duration, in whole seconds
	Limit    time.Duration // after which it gives up beside a live holder
	// Finished reports whether another identity is this process's, and does no work any more. It may be nil.
	Finished func(identity string) bool
	// YieldsToPollers makes a waiter that starts after failed work leave the Lease even to standbys that have no watch.
	YieldsToPollers bool

	last   *coordinationv1.Lease // the newest version; never changed
	seenAt time.Duration         // when last was first seen, which is after it was sent

	// grace is how long the claimant of last may work after it sent its last renewal. Only a later renewTime or another claimant lowers it.
	grace time.Duration
	// renewTime is the latest that the claimant of last was seen with, or nil.
	renewTime *metav1.MicroTime
	// displacedAt is when the work of all earlier claimants has stopped. It never decreases.
	displacedAt time.Duration

	// Other clients keep the mark of a holder that they replace. At staleAt, the work of staleMark has stopped. Each new term clears it,
	// because that holder may have acquired the Lease again.
	staleMark string
	staleAt   time.Duration

	rival    string // the last holder seen that is not own
	alive    bool   // a holder that is not own has written since the first version
	overdue  bool   // a rival was seen holding the Lease after Limit
	outlived bool   // a holder that is not own has written since then

	turns turns
}

// Change is what a version means, for the caller's messages. It is zero for a version that was seen before.
type Change struct {
	NewRival  bool          // the holder is another one than in the last version, and not own
	Displaced time.Duration // how long a holder may still work whose Lease was deleted or overwritten
	Pause     time.Duration // how long other waiters come first
}

// Observe takes the result of a read, or an event of a watch. Each new version starts the count again.
func (w *Waiter) Observe(current *coordinationv1.Lease, now time.Duration, wall time.Time) (change Change) {
	if last := w.last; last == nil || last.ResourceVersion != current.ResourceVersion {
		w.last, w.seenAt = current, now
		change.Displaced = w.countGrace(last, current)
		change.NewRival = w.noteLife(last, current)
		change.Pause = w.turns.observe(last, current, moment{now, wall}, w.YieldsToPollers)
	}
	if w.Rival() != "" && now >= w.Limit {
		w.overdue = true
	}
	return change
}

// countGrace sets the fields that keep the invariant. last is nil for the first version. It returns Change.Displaced.
func (w *Waiter) countGrace(last, current *coordinationv1.Lease) (displaced time.Duration) {
	former, renewed := w.grace, later(current.Spec.RenewTime, w.renewTime)
	same := last != nil && claimant(last) != "" && claimant(last) == claimant(current)
	if last != nil && !same {
		displaced = w.displacement(last, current)
		w.displacedAt = longer(w.displacedAt, w.seenAt+displaced)
	}
	if last != nil && transitions(last) != transitions(current) {
		w.staleMark = ""
	}
	w.grace = w.graceOf(current, former)
	if same && Holder(current) != "" && (!renewed || storedDuration(current) == 0) { // an edit, which the holder may never learn of
		w.grace = longer(w.grace, former)
	}
	if renewed || !same {
		w.renewTime = current.Spec.RenewTime
	}
	if holder, mark := Holder(current), current.Annotations[MarkKey]; holder != "" && mark == holder {
		w.staleMark = ""
	} else if holder != "" && mark != w.staleMark {
		w.staleMark, w.staleAt = mark, longer(w.displacedAt, w.seenAt+longer(former, w.grace))
	}
	return displaced
}

// displacement returns how long the claimant of last may still work, now that current has another one or none.
func (w *Waiter) displacement(last, current *coordinationv1.Lease) time.Duration {
	recreated := current.ResourceVersion == "" || current.UID != last.UID || transitions(current) < transitions(last)
	switch {
	case last.ResourceVersion == "":
		return 0
	case recreated && w.grace == 0: // a holder may have come unseen
		return w.Duration
	case recreated, !w.handedOver(last, current):
		return w.grace
	}
	return 0
}

// handedOver reports whether electors have written current: it is the release by the claimant of last, or belongs to a later term.
func (w *Waiter) handedOver(last, current *coordinationv1.Lease) bool {
	was := claimant(last)
	marked := last.Annotations[MarkKey] == was
	switch {
	case !marked && w.renewTime == nil && Holder(current) == "": // a client that never writes renewTime releases without one
		return true
	case !later(current.Spec.RenewTime, w.renewTime), current.Annotations[MarkKey] == was:
		return false
	case transitions(current) > transitions(last):
		return !marked || current.Spec.AcquireTime != nil
	}
	return Holder(current) == "" && (!marked || current.Spec.AcquireTime.Equal(last.Spec.AcquireTime))
}

// graceOf returns how long the claimant of a version may work. former is the grace of the version before it.
func (w *Waiter) graceOf(current *coordinationv1.Lease, former time.Duration) time.Duration {
	holder, mark, duration := Holder(current), current.Annotations[MarkKey], storedDuration(current)
	switch {
	case claimant(current) == "", w.isOwn(claimant(current)):
		return 0
	case holder == "" && mark == w.staleMark && w.seenAt >= w.staleAt:
		return 0
	case holder == "": // cleared, but not by its holder: client-go's late release does that
		return longer(former, longer(w.Duration, duration))
	case holder == mark:
		return duration
	}
	return duration + duration/2 // with ReleaseOnCancel, client-go works on for up to 22 s of its 15
}

// noteLife records whether current shows that another holder is alive. It returns Change.NewRival.
func (w *Waiter) noteLife(last, current *coordinationv1.Lease) (newRival bool) {
	if rival := w.Rival(); rival != "" {
		w.rival, newRival = rival, last == nil || Holder(last) != rival
	}
	if last == nil || w.isOwn(Holder(current)) {
		return newRival
	}
	if newRival || current.Spec.RenewTime != nil && !current.Spec.RenewTime.Equal(last.Spec.RenewTime) {
		w.alive, w.outlived = true, w.overdue
	}
	return newRival
}

// FreeAt returns when the waiter may take the Lease, unless it changes.
func (w *Waiter) FreeAt() time.Duration {
	if w.NeverExpires() {
		return Forever
	}
	return longer(longer(w.seenAt+w.grace, w.displacedAt), w.turns.turnAt)
}

// NeverExpires reports whether a rival holds the Lease without a duration, as OpenTofu's state lock does.
func (w *Waiter) NeverExpires() bool { return w.Rival() != "" && storedDuration(w.last) == 0 }

// GivesUp returns the holder that makes a limited wait end, or "". That needs a sign of life: otherwise one crashed holder would keep out
// every waiter with a short limit. A release is such a sign too, so the work never follows a holder that has outlasted the limit.
func (w *Waiter) GivesUp(now time.Duration) (holder string) {
	if w.outlived || w.overdue && w.Rival() != "" && now < w.FreeAt() && (w.alive || w.NeverExpires()) {
		return w.rival
	}
	return ""
}

// Acquire returns the version with which the waiter takes the Lease. Call it from FreeAt on. If an earlier one has taken effect although
// its response was lost, the result is a renewal.
func (w *Waiter) Acquire(now time.Duration, wall time.Time) *coordinationv1.Lease {
	next := w.last.DeepCopy()
	if held := Renew(next, w.Identity, w.Duration, wall); !held {
		count := int32((transitions(next) + 1) & math.MaxInt32)
		next.Spec.AcquireTime, next.Spec.LeaseTransitions = stored(wall), &count
		w.turns.acquired, w.turns.acquiredAt = *next.Spec.AcquireTime, now
	}
	return next
}

// Record adds to the result of the work what the next waiters compare their own wait with.
func (w *Waiter) Record(result *lastrun.Run) {
	result.Started, result.Waited, result.WaitedMs = w.turns.acquired, w.turns.terms, w.turns.acquiredAt.Milliseconds()
}

// Last returns the newest version, or nil before the first. The caller must not change it.
func (w *Waiter) Last() *coordinationv1.Lease { return w.last }

// SeenAt returns when Last was first seen.
func (w *Waiter) SeenAt() time.Duration { return w.seenAt }

// TurnAt returns until when other waiters come first.
func (w *Waiter) TurnAt() time.Duration { return w.turns.turnAt }

// Rival returns the holder of Last, or "" if there is none that could be working.
func (w *Waiter) Rival() string {
	if w.last == nil || w.isOwn(Holder(w.last)) {
		return ""
	}
	return Holder(w.last)
}

func (w *Waiter) isOwn(identity string) bool {
	return identity == w.Identity || w.Finished != nil && w.Finished(identity)
}

func longer(a, b time.Duration) time.Duration {
	if a > b {
		return a
	}
	return b
}

func shorter(a, b time.Duration) time.Duration {
	if a < b {
		return a
	}
	return b
}
