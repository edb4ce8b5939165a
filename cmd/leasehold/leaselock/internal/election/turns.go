// Code generated from cmd/leasehold/internal/lock/election. DO NOT EDIT.

package election

import (
	"math"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/cmd/leasehold/leaselock/internal/lastrun"
)

// The parts of a pause. See docs/decisions/0030-waiters-take-turns.md.
const (
	// arrivalSpan is the pause of a waiter that arrived at the release, if the holder had arrived at least shortestStay before.
	arrivalSpan  = time.Second
	shortestStay = 100 * time.Second
	// termStep is above the differences between round trips within a region. It is added for up to mostTerms.
	termStep  = 50 * time.Millisecond
	mostTerms = 10
	// distantFirst is above the differences between round trips across continents.
	distantFirst = 250 * time.Millisecond
	// After failed work, watchersFirst lets in any standby that watches. pollersFirst is above the 4.4 s between two reads of client-go's.
	watchersFirst = 300 * time.Millisecond
	pollersFirst  = 5 * time.Second

	// LongestPause limits a pause, whatever the Lease contains, except after failed work with YieldsToPollers.
	LongestPause = arrivalSpan + mostTerms*termStep + watchersFirst
)

// turns lets waiters take a released Lease in the order of their arrival. It only adds pauses, so it cannot break mutual exclusion.
type turns struct {
	terms     int64         // of other holders, during the wait; never decreases
	turnAt    time.Duration // until when others come first; only another holder or term changes it, so edits cannot prolong it
	restarted bool          // the first version recorded failed work, which may have been this replica's

	acquired   metav1.MicroTime // the acquireTime of the last acquisition that was tried
	acquiredAt time.Duration    // when it was made
}

// moment is one instant on the waiter's two clocks.
type moment struct {
	now  time.Duration
	wall time.Time
}

// observe takes a new version, and returns Change.Pause. last is nil for the first.
func (t *turns) observe(last, current *coordinationv1.Lease, at moment, yieldsToPollers bool) time.Duration {
	first := last == nil
	switch {
	case first && Holder(current) != "":
		t.terms = 1
	case !first && transitions(last) < transitions(current):
		t.terms += transitions(current) - transitions(last)
	case !first && transitions(last) == transitions(current) && Holder(last) == Holder(current):
		return 0
	}
	run := lastrun.Decode(current.Annotations[lastrun.Annotation])
	if first {
		t.restarted = run != nil && workFailed(run)
	}
	t.turnAt = at.now
	if Holder(current) != "" || run == nil || !run.Started.Equal(current.Spec.AcquireTime) || run.Stopped {
		return 0
	}

	releasedAt := at.now
	if first { // the wall clock of another host can only make this less fair
		releasedAt -= shorter(longer(at.wall.Sub(run.Finished.Time), 0), Forever)
	}
	pause, passedOver := arrivalPause(run, releasedAt)
	if run.Waited > t.terms {
		pause += termStep * time.Duration(math.Min(float64(run.Waited-t.terms), mostTerms))
	}
	switch term := transitions(current); {
	case passedOver:
	case yieldsToPollers && t.restarted && workFailed(run) && (first || oneIn(8, term)):
		pause += pollersFirst
	case run.Failed() && first:
		pause += watchersFirst
	case run.Waited > 0 && oneIn(8, term), oneIn(32, term):
		pause += distantFirst
	}
	t.turnAt = longer(releasedAt+pause, at.now)
	return t.turnAt - at.now
}

// arrivalPause grows with the time by which the waiter arrived after the last holder. All waiters compute that time from the release, so
// their clocks need not agree. The square root keeps the next waiters apart, whether they arrived within a second or within an hour.
func arrivalPause(run *lastrun.Run, releasedAt time.Duration) (pause time.Duration, passedOver bool) {
	stay := float64(run.WaitedMs)/1000 + run.Finished.Sub(run.Started.Time).Seconds()
	behind := stay - releasedAt.Seconds()
	if behind < 0 {
		return 0, true
	}
	share := math.Min(behind/math.Max(stay, shortestStay.Seconds()), 1)
	return time.Duration(float64(arrivalSpan) * math.Sqrt(share)), false
}

// workFailed does not count a lost Lease, which says nothing against the work.
func workFailed(run *lastrun.Run) bool { return run.Failed() && !run.LeaseLost }

// oneIn selects one term in n, the same for all waiters. Multiples of the golden ratio leave no long gaps, and unlike a remainder, they
// cannot coincide with a cycle of contenders.
func oneIn(n uint32, term int64) bool {
	return uint32(term)*0x9e3779b9 > math.MaxUint32-math.MaxUint32/n
}
