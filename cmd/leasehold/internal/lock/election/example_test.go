package election

import (
	"fmt"
	"strconv"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/leasehold/leasehold/cmd/internal/lastrun"
)

const second = time.Second

var midnight = time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)

// story is one Lease, and a waiter that began at midnight and sees each version at once.
type story struct {
	Waiter
	lease    *coordinationv1.Lease
	revision int
}

func newStory(limit time.Duration) *story {
	return &story{Waiter: Waiter{Identity: "waiter", Duration: 25 * second, Limit: limit}, lease: &coordinationv1.Lease{}}
}

// edit changes the Lease, and is given the wall clock's time.
type edit func(lease *coordinationv1.Lease, wall time.Time)

// at writes one version with all the edits.
func (s *story) at(now time.Duration, edits ...edit) *story {
	s.revision++
	s.lease = s.lease.DeepCopy()
	s.lease.ResourceVersion = strconv.Itoa(s.revision)
	for _, edit := range edits {
		edit(s.lease, midnight.Add(now))
	}
	s.Observe(s.lease, now, midnight.Add(now))
	return s
}

func acquire(identity string, duration time.Duration) edit {
	return func(lease *coordinationv1.Lease, wall time.Time) {
		other := Waiter{Identity: identity, Duration: duration}
		other.Observe(lease, 0, wall)
		*lease = *other.Acquire(0, wall)
	}
}

func release(lease *coordinationv1.Lease, wall time.Time) { Release(lease, claimant(lease), wall) }

// finish records a run whose holder has not waited.
func finish(exitStatus int) edit {
	return func(lease *coordinationv1.Lease, wall time.Time) {
		run := lastrun.Run{Started: *lease.Spec.AcquireTime, Finished: metav1.NewMicroTime(wall), ExitStatus: exitStatus}
		lease.Annotations[lastrun.Annotation] = run.Encode()
	}
}

func holder(identity string) edit {
	return func(lease *coordinationv1.Lease, _ time.Time) { lease.Spec.HolderIdentity = &identity }
}

func seconds(n int32) edit {
	return func(lease *coordinationv1.Lease, _ time.Time) { lease.Spec.LeaseDurationSeconds = &n }
}

func touch(lease *coordinationv1.Lease, wall time.Time) { lease.Spec.RenewTime = stored(wall) }

func nextTerm(lease *coordinationv1.Lease, _ time.Time) {
	lease.Spec.LeaseTransitions = ptr.To(int32(transitions(lease) + 1))
}

func unmark(lease *coordinationv1.Lease, _ time.Time) { delete(lease.Annotations, MarkKey) }

func remove(lease *coordinationv1.Lease, _ time.Time) { *lease = coordinationv1.Lease{} }

// A holder gets its own duration, counted from the last change that the waiter has seen.
func Example_expiry() {
	fmt.Println(newStory(Forever).at(0, acquire("a", time.Minute)).at(2*second, touch).FreeAt())
	// Output: 1m2s
}

// A holder without the mark, such as client-go's elector, gets half as much again.
func Example_otherElector() {
	fmt.Println(newStory(Forever).at(0, holder("client-go"), seconds(20), touch).FreeAt())
	// Output: 30s
}

// A release frees the Lease at once, even if the holder's clock was set back.
func Example_release() {
	anHourEarlier := func(lease *coordinationv1.Lease, wall time.Time) { release(lease, wall.Add(-time.Hour)) }
	fmt.Println(newStory(Forever).at(0, acquire("a", time.Minute)).at(5*second, anHourEarlier).FreeAt())
	// Output: 5s
}

// A waiter that has missed a release sees the handover even if the next holder's clock is behind.
func ExampleRenew() {
	behind := func(change edit) edit {
		return func(lease *coordinationv1.Lease, wall time.Time) { change(lease, wall.Add(-30*second)) }
	}
	renew := func(lease *coordinationv1.Lease, wall time.Time) { Renew(lease, "b", time.Minute, wall) }
	s := newStory(Forever).at(0, acquire("a", time.Minute)).at(second, release, behind(acquire("b", time.Minute)))
	fmt.Println(s.at(3*second, behind(renew)).Last().Spec.RenewTime.Sub(midnight).Round(second))
	fmt.Println(s.at(4*second, behind(release)).FreeAt())
	// Output:
	// 2s
	// 4s
}

// A change without a later renewTime never shortens the wait.
func Example_edit() {
	for _, edits := range [][]edit{{holder(""), unmark}, {seconds(1)}, {holder("evicted"), seconds(1)}, {remove}} {
		fmt.Println(newStory(Forever).at(0, acquire("a", time.Minute)).at(5*second, edits...).FreeAt())
	}
	// Output:
	// 1m5s
	// 1m5s
	// 1m5s
	// 1m5s
}

// If another client clears the holder, the mark stays, and the waiter waits for the holder's own release.
func Example_cleared() {
	s := newStory(Forever).at(0, acquire("a", time.Minute))
	fmt.Println(s.at(5*second, holder(""), seconds(1), touch).FreeAt())
	fmt.Println(s.at(7*second, release).FreeAt())
	// Output:
	// 1m5s
	// 7s
}

// Another elector keeps the mark of a holder that has crashed. Once that holder's time is over, the mark no longer delays a release.
func Example_staleMark() {
	s := newStory(Forever).at(0, acquire("a", 15*second)).at(15*second, holder("client-go"), nextTerm, touch)
	fmt.Println(s.at(time.Minute, holder(""), touch).FreeAt())
	// Output: 1m0s
}

// A deletion may hide a holder that the waiter has not seen.
func Example_unseenHolder() {
	fmt.Println(newStory(Forever).at(0).at(second, remove).FreeAt())
	// Output: 26s
}

// A Lease without a duration is held until its holder is cleared.
func Example_noDuration() {
	s := newStory(time.Minute).at(0, holder("tofu"))
	fmt.Println(s.FreeAt() == Forever)
	s.Observe(s.Last(), time.Minute, midnight)
	fmt.Println(s.GivesUp(time.Minute))
	fmt.Println(newStory(Forever).at(0, holder("tofu")).at(time.Hour, holder("")).FreeAt())
	// Output:
	// true
	// tofu
	// 1h0m0s
}

// After its limit, a waiter gives up at any sign of life, but not beside a holder that may have crashed.
func ExampleWaiter_GivesUp() {
	for _, sign := range []edit{touch, release, seconds(60)} {
		fmt.Printf("%q\n", newStory(0).at(0, acquire("a", 15*second)).at(second, sign).GivesUp(second))
	}
	// Output:
	// "a"
	// "a"
	// ""
}

// An acquisition whose response was lost is repeated as a renewal.
func ExampleWaiter_Acquire() {
	s := newStory(Forever).at(0, acquire("waiter", 25*second))
	fmt.Println(s.FreeAt(), *s.Acquire(second, midnight.Add(second)).Spec.LeaseTransitions)
	// Output: 0s 0
}

// After a job of 10 s, a waiter pauses for longer the later it has arrived.
func Example_arrival() {
	for _, arrived := range []time.Duration{second, 2 * second, 9 * second} {
		s := newStory(Forever).at(-arrived, acquire("a", 15*second))
		released := 10*second - arrived
		fmt.Println((s.at(released, finish(0), release).FreeAt() - released).Round(time.Millisecond))
	}
	// Output:
	// 100ms
	// 141ms
	// 300ms
}

// A waiter that starts after a failure may be the one that has failed, and lets the standbys go first.
func Example_afterFailure() {
	for _, yields := range []bool{false, true} {
		s := newStory(Forever)
		s.YieldsToPollers = yields
		fmt.Println(s.at(0, acquire("a", 15*second), finish(1), release).FreeAt())
	}
	// Output:
	// 300ms
	// 5s
}

func ExampleRequestTimeout() {
	fmt.Println(RequestTimeout(15*second), RequestTimeout(25*second), RequestTimeout(time.Hour))
	// Output: 4.5s 7.5s 35s
}

func ExampleReadTimeout() {
	fmt.Println(ReadTimeout(15*second, time.Minute), ReadTimeout(15*second, 4*second), ReadTimeout(15*second, 0))
	// Output: 4.5s 2s 1.5s
}

func ExampleRetryPause() {
	fmt.Println(RetryPause(second, 0, time.Hour), RetryPause(second, 8*second, time.Hour), RetryPause(second, 8*second, 6*second))
	// Output: 1s 8s 3s
}
