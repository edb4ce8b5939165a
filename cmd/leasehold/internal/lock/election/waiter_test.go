package election

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/leasehold/leasehold/cmd/internal/lastrun"
	"github.com/leasehold/leasehold/httpapi/kinds/lease"
)

// randomEdit changes one field, but never to a later renewTime than midnight.
func randomEdit(random *rand.Rand) edit {
	identity := []string{"", "a", "b"}[random.IntN(3)]
	past := []*metav1.MicroTime{nil, stored(midnight), stored(midnight.Add(-time.Hour))}[random.IntN(3)]
	number := []*int32{nil, ptr.To[int32](0), ptr.To[int32](1), ptr.To[int32](6), ptr.To[int32](100)}[random.IntN(5)]
	edits := []edit{
		holder(identity), unmark,
		func(l *coordinationv1.Lease, _ time.Time) {
			metav1.SetMetaDataAnnotation(&l.ObjectMeta, MarkKey, identity)
		},
		func(l *coordinationv1.Lease, _ time.Time) { l.Spec.RenewTime = past },
		func(l *coordinationv1.Lease, _ time.Time) { l.Spec.AcquireTime = past },
		func(l *coordinationv1.Lease, _ time.Time) { l.Spec.LeaseDurationSeconds = number },
		func(l *coordinationv1.Lease, _ time.Time) { l.Spec.LeaseTransitions = number },
		func(l *coordinationv1.Lease, _ time.Time) { l.UID = types.UID(identity) },
	}
	return edits[random.IntN(len(edits))]
}

func TestNoChangesWithoutALaterRenewTimeShortenTheWait(t *testing.T) {
	for seed := range uint64(50_000) {
		random := rand.New(rand.NewPCG(seed, 0))
		first := [][]edit{{acquire("a", time.Minute)}, {holder("a"), seconds(40), touch}}[seed%2]
		s := newStory(Forever).at(0, first...)
		for now := second; now <= 4*second; now += second {
			var edits []edit
			for range 1 + random.IntN(4) {
				edits = append(edits, randomEdit(random))
			}
			if random.IntN(10) == 0 {
				edits = []edit{remove}
			}
			require.GreaterOrEqual(t, s.at(now, edits...).FreeAt(), time.Minute, "seed %d at %v", seed, now)
		}
	}
}

func TestALaterRenewTimeAloneIsNoRelease(t *testing.T) {
	recreate := func(l *coordinationv1.Lease, _ time.Time) { l.UID = "other" }
	acquiredNow := func(l *coordinationv1.Lease, wall time.Time) { l.Spec.AcquireTime = stored(wall) }
	neverAcquired := func(l *coordinationv1.Lease, _ time.Time) { l.Spec.AcquireTime = nil }
	for name, edits := range map[string][]edit{
		"the release of another Lease":   {recreate, release},
		"a release of another term":      {acquiredNow, release},
		"a manifest with a higher count": {neverAcquired, nextTerm, release},
		"a placeholder":                  {holder("b"), unmark, seconds(1), touch},
		"a takeover that keeps the mark": {holder("b"), nextTerm, seconds(1), touch},
	} {
		assert.Equal(t, time.Minute+second, newStory(Forever).at(0, acquire("a", time.Minute)).at(second, edits...).FreeAt(), name)
	}
}

// A client-go standby compares whole seconds, and would take over while the holder counts from a renewal that it has not seen.
func TestEachRenewalIsInAnotherSecondWhateverTheClocks(t *testing.T) {
	for ahead := time.Duration(0); ahead < 20*second; ahead += 700 * time.Millisecond {
		for gap := time.Duration(0); gap < 10*second; gap += 300 * time.Millisecond {
			s := newStory(Forever).at(ahead, acquire("a", 15*second), release).at(0, acquire("b", 15*second))
			before := s.lease.Spec.RenewTime.Unix()
			Renew(s.lease, "b", 15*second, midnight.Add(gap))
			require.NotEqual(t, before, s.lease.Spec.RenewTime.Unix(), "%v ahead, renewed after %v", ahead, gap)
		}
	}
}

func TestAHolderInheritsOnlyATimeThatItCanKeep(t *testing.T) {
	for ahead, inherits := range map[time.Duration]bool{10 * second: true, 20 * second: false} {
		for _, former := range []time.Duration{second, time.Hour} {
			s := newStory(Forever).at(ahead, acquire("a", former), release).at(0, acquire("b", 15*second))
			assert.Equal(t, inherits, s.lease.Spec.RenewTime.After(midnight), "%v ahead, after a holder of %v", ahead, former)
		}
	}
}

func TestAHolderUndoesAnExtensionByHandWithARenewalThatTheServerAccepts(t *testing.T) {
	extended := newStory(Forever).at(0, acquire("a", 15*second)).at(5*time.Minute, seconds(600), touch).lease
	next := extended.DeepCopy()
	Renew(next, "a", 15*second, midnight.Add(2*second))
	assert.NoError(t, lease.CheckUpdate(next, extended, true, midnight.Add(2*second)))
}

func TestAReleaseWithinTheLimitIsTakenEvenIfItIsSeenAfterIt(t *testing.T) {
	s := newStory(5*second).at(0, acquire("a", time.Minute)).at(2*second, touch).at(6*second, release)
	assert.Empty(t, s.GivesUp(6*second))
}

func TestNoRecordPausesAWaiterForLongerThanTheLongestPause(t *testing.T) {
	numbers := []int64{math.MinInt64, -1, 0, 1, 1 << 40, math.MaxInt64}
	times := []time.Time{time.Date(1, 1, 2, 0, 0, 0, 0, time.UTC), midnight, time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)}
	for seed := range uint64(5000) {
		random := rand.New(rand.NewPCG(seed, 0))
		forge := func(l *coordinationv1.Lease, _ time.Time) {
			l.Spec.AcquireTime, l.Spec.LeaseTransitions = stored(times[random.IntN(3)]), ptr.To(random.Int32())
			l.Annotations[lastrun.Annotation] = lastrun.Run{
				Started: *l.Spec.AcquireTime, Finished: *stored(times[random.IntN(3)]), ExitStatus: random.IntN(2),
				Waited: numbers[random.IntN(6)], WaitedMs: numbers[random.IntN(6)],
			}.Encode()
		}
		s := newStory(Forever)
		if seed%2 == 0 {
			s.at(0, acquire("a", time.Minute))
		}
		pause := s.at(second, acquire("a", time.Minute), forge, release).TurnAt() - second
		require.True(t, 0 <= pause && pause <= LongestPause, "seed %d: %v", seed, pause)
	}
}

func TestTheServerKnowsTheSameAnnotations(t *testing.T) {
	assert.Equal(t, lease.MarkAnnotation, MarkKey)
	assert.Equal(t, lease.OnceAnnotation, lastrun.OnceAnnotation)
}
