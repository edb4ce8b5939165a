package coordinated

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/blang/semver/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	coordinationv1beta1 "k8s.io/api/coordination/v1beta1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
)

func TestOldestEmulationVersionComesFirst(t *testing.T) {
	made := func(name, emulation, binary string, created int64) *contender {
		return &contender{
			key: fsm.Key{Name: name}, emulation: semver.MustParse(emulation), binary: semver.MustParse(binary), created: time.Unix(created, 0),
		}
	}
	want := []*contender{
		made("z", "1.9.0", "1.20.0", 9),
		made("y", "1.10.0", "1.10.0", 8), // numbers, not text
		made("x", "1.10.0", "1.11.0", 1),
		made("w", "1.10.0", "1.11.0", 2),
		made("a", "1.11.0-rc.1", "1.11.0", 0),
		made("b", "1.11.0", "1.11.0", 0),
		made("c", "1.11.0", "1.11.0", 0),
	}
	got := slices.Clone(want)
	slices.Reverse(got)
	slices.SortFunc(got, compare)
	assert.Equal(t, want, got)
}

func TestStrategyIsThatOfTheNewestBinary(t *testing.T) {
	made := func(binary string, strategy coordinationv1.CoordinatedLeaseStrategy) *contender {
		return &contender{binary: semver.MustParse(binary), strategy: strategy}
	}
	for name, c := range map[string]struct {
		able     []*contender
		strategy coordinationv1.CoordinatedLeaseStrategy
		agreed   bool
	}{
		"one":             {[]*contender{made("1.0.0", oldest)}, oldest, true},
		"all agree":       {[]*contender{made("1.0.0", oldest), made("1.1.0", oldest)}, oldest, true},
		"the newest wins": {[]*contender{made("1.0.0", oldest), made("1.1.0", "a/b"), made("1.0.0", oldest)}, "a/b", true},
		"newest disagree": {[]*contender{made("1.1.0", oldest), made("1.0.0", oldest), made("1.1.0", "a/b")}, "", false},
		"older disagree":  {[]*contender{made("1.1.0", oldest), made("1.0.0", oldest), made("1.0.0", "a/b")}, oldest, true},
	} {
		strategy, agreed := agreedStrategy(c.able)
		assert.Equal(t, c.strategy, strategy, name)
		assert.Equal(t, c.agreed, agreed, name)
	}
}

func TestTheBestThatAnswersIsElected(t *testing.T) {
	in(t, func(w *world) {
		for i, version := range []string{"1.3.0", "1.1.0", "1.2.0"} {
			name := fmt.Sprint("c", i)
			w.stand(name, version, version)
			defer w.answers(name, 0)()
		}
		began := time.Now()
		w.isHeldBy("c1", time.Second)
		spec := w.lease().Spec
		assert.Equal(t, oldest, *spec.Strategy)
		assert.EqualValues(t, LeaseDuration.Seconds(), *spec.LeaseDurationSeconds)
		assert.False(t, spec.RenewTime.Before(ptr.To(metav1.NewMicroTime(began))))
		assert.Equal(t, spec.AcquireTime, spec.RenewTime)
		assert.Zero(t, *spec.LeaseTransitions)
		assert.Nil(t, spec.PreferredHolder)
		assert.Equal(t, controller, w.lease().Annotations[electedBy])
		assert.Equal(t, 3, w.count("pings", "sent"))
		assert.Equal(t, 3, w.count("pings", "answered"))
		assert.Equal(t, 1, w.count("elections", "elected", "done"))
	})
}

func TestAnElectionWaitsForBetterCandidatesAndForNoOthers(t *testing.T) {
	in(t, func(w *world) {
		w.stand("worse", "1.3.0", "1.3.0") // never answers
		w.stand("best", "1.2.0", "1.2.0")
		defer w.answers("best", 0)()
		took := w.isHeldBy("best", time.Second)
		assert.Less(t, took, time.Second)
	})
	in(t, func(w *world) {
		w.stand("dead", "1.1.0", "1.1.0") // never answers
		w.stand("best", "1.2.0", "1.2.0")
		defer w.answers("best", 0)()
		took := w.isHeldBy("best", 5*time.Second)
		assert.GreaterOrEqual(t, took, AckTimeout)
		assert.Equal(t, 1, w.count("pings", "silent"))
		dead := w.candidate("dead").Spec
		assert.True(t, dead.PingTime.After(dead.RenewTime.Time))
	})
}

func TestNobodyIsElectedWhoDoesNotAnswer(t *testing.T) {
	in(t, func(w *world) {
		w.stand("dead", "1.1.0", "1.1.0")
		w.passes(10*time.Minute, "there is no holder", func() bool { return w.holder() == "" })
		assert.Equal(t, 0, w.count("elections", "elected", "done"))
		assert.LessOrEqual(t, w.count("pings", "sent"), 8, "ever more seldom")
		defer w.answers("dead", 0)()
		w.isHeldBy("dead", time.Second)
	})
}

func TestCandidatesThatStartTogetherAreWaitedFor(t *testing.T) {
	in(t, func(w *world) {
		defer w.answers("second", 0)()
		defer w.answers("first", 0)()
		w.stand("first", "1.2.0", "1.2.0")
		time.Sleep(gatherFor / 2)
		w.stand("second", "1.1.0", "1.1.0")
		w.within(2*time.Second, "somebody holds", func() bool { return w.holder() != "" })
		assert.Equal(t, "second", w.holder())
	})
}

func TestCandidatesThatComeForEverDelayNoElectionForEver(t *testing.T) {
	in(t, func(w *world) {
		began := time.Now()
		for i := 0; w.holder() == ""; i++ {
			name := fmt.Sprintf("c%03d", i)
			w.stand(name, "1.1.0", "1.1.0")
			defer w.answers(name, 0)()
			time.Sleep(gatherFor / 3)
			require.Less(t, time.Since(began), 2*AckTimeout)
		}
	})
}

func TestCandidatesWithoutVersionsAreNone(t *testing.T) {
	for _, version := range []string{"", "seven", "1.2"} {
		in(t, func(w *world) {
			w.stand("without", version, "1.2.0")
			defer w.answers("without", 0)()
			w.passes(10*time.Second, "there is no Lease", func() bool { return w.lease() == nil })
			assert.Zero(t, w.count("pings", "sent"))
		})
	}
	in(t, func(w *world) {
		w.stand("leaving", "1.1.0", "1.1.0", func(o *coordinationv1beta1.LeaseCandidate) {
			o.Finalizers, o.DeletionTimestamp = []string{"a/b"}, ptr.To(metav1.Now())
		})
		w.stand("nowhere", "1.1.0", "1.1.0", func(o *coordinationv1beta1.LeaseCandidate) { o.Spec.LeaseName = "No Name" })
		w.passes(10*time.Second, "there is no Lease", func() bool { return w.lease() == nil })
	})
}

func TestALivingHolderIsAskedToYieldToABetterCandidate(t *testing.T) {
	in(t, func(w *world) {
		w.holds("old", 15*time.Second, nil)
		w.stand("old", "1.2.0", "1.2.0")
		w.passes(5*time.Second, "the only candidate is left alone", func() bool { return w.holder() == "old" && w.preferred() == "" })
		assert.Zero(t, w.count("pings", "sent"))

		renewed := w.lease().Spec.RenewTime
		w.stand("better", "1.1.0", "1.1.0")
		defer w.answers("better", 0)()
		w.within(time.Second, "better is preferred", func() bool { return w.preferred() == "better" })
		assert.Equal(t, "old", w.holder())
		assert.Equal(t, oldest, *w.lease().Spec.Strategy)
		assert.Equal(t, renewed, w.lease().Spec.RenewTime, "nobody but the holder renews")
		assert.Equal(t, 1, w.count("pings", "sent"), "the one in question is asked, and no other")

		took := w.isHeldBy("better", 15*time.Second)
		assert.GreaterOrEqual(t, took, 9*time.Second, "when the holder's time is over, and not before")
		assert.Empty(t, w.preferred())
		assert.EqualValues(t, 1, *w.lease().Spec.LeaseTransitions)
	})
}

func TestAHolderThatIsNoCandidateIsAskedToYield(t *testing.T) {
	in(t, func(w *world) {
		w.holds("stranger", 15*time.Second, nil)
		w.stand("one", "1.1.0", "1.1.0")
		defer w.answers("one", 0)()
		w.within(time.Second, "one is preferred", func() bool { return w.preferred() == "one" })
	})
}

func TestADeadBetterCandidateIsAskedOnceAndDisturbsNobody(t *testing.T) {
	in(t, func(w *world) {
		stop := w.lead() // two controllers at once do no harm either
		defer stop()
		w.stand("holder", "1.2.0", "1.2.0")
		defer w.answers("holder", 0)()
		w.isHeldBy("holder", time.Second)
		asked := w.count("pings", "sent")
		w.stand("dead", "1.1.0", "1.1.0")
		for range 50 {
			w.holds("holder", 15*time.Second, nil)
			w.passes(2*time.Second, "nobody is preferred", func() bool { return w.preferred() == "" })
		}
		assert.LessOrEqual(t, w.count("pings", "sent"), asked+2)
	})
}

// TestAPreferredCandidateThatVanishesIsForgotten covers kubernetes/kubernetes#138066, where the Lease stayed without a holder.
func TestAPreferredCandidateThatVanishesIsForgotten(t *testing.T) {
	for name, holder := range map[string]string{"the holder lives": "one", "nobody holds": ""} {
		t.Run(name, func(t *testing.T) {
			in(t, func(w *world) {
				w.stand("one", "1.2.0", "1.2.0")
				defer w.answers("one", 0)()
				w.stand("two", "1.1.0", "1.1.0")
				w.holds(holder, 15*time.Second, func(l *coordinationv1.Lease) {
					l.Spec.Strategy, l.Spec.PreferredHolder = ptr.To(oldest), ptr.To("two")
				})
				synctest.Wait()
				w.withdraw("two")
				w.within(5*time.Second, "one holds and nobody is preferred", func() bool { return w.holder() == "one" && w.preferred() == "" })
			})
		})
	}
	t.Run("nobody else is there", func(t *testing.T) {
		in(t, func(w *world) {
			w.stand("two", "1.1.0", "1.1.0")
			w.holds("one", 15*time.Second, func(l *coordinationv1.Lease) {
				l.Spec.Strategy, l.Spec.PreferredHolder = ptr.To(oldest), ptr.To("two")
			})
			synctest.Wait()
			w.withdraw("two")
			w.within(time.Second, "nobody is preferred", func() bool { return w.preferred() == "" })
			assert.Equal(t, "one", w.holder())
		})
	})
	t.Run("it is silent, and the holder's time over", func(t *testing.T) {
		in(t, func(w *world) {
			w.stand("one", "1.2.0", "1.2.0")
			defer w.answers("one", 0)()
			w.stand("two", "1.1.0", "1.1.0")
			w.holds("three", time.Second, func(l *coordinationv1.Lease) {
				l.Spec.Strategy, l.Spec.PreferredHolder = ptr.To(oldest), ptr.To("two")
			})
			time.Sleep(time.Second)
			w.isHeldBy("one", 5*time.Second)
			assert.Empty(t, w.preferred())
		})
	})
}

// TestALeaseHasRunOutOnceThatWasSeen has a holder whose clock is an hour behind: by the times in its Lease, the Lease ran out long ago.
func TestALeaseHasRunOutOnceThatWasSeen(t *testing.T) {
	in(t, func(w *world) {
		behind := func(l *coordinationv1.Lease) {
			coordinated(l)
			l.Spec.RenewTime = &metav1.MicroTime{Time: time.Now().Add(-time.Hour)}
		}
		w.stand("other", "1.1.0", "1.1.0", func(o *coordinationv1beta1.LeaseCandidate) { o.Spec.EmulationVersion = "1.1.0" })
		w.stand("holder", "1.0.0", "1.0.0")
		defer w.answers("other", 0)()
		for range 10 {
			w.holds("holder", 15*time.Second, behind)
			w.passes(10*time.Second, "the holder renews", func() bool { return w.holder() == "holder" })
		}
		took := w.isHeldBy("other", 30*time.Second)
		assert.GreaterOrEqual(t, took+10*time.Second+time.Second/2, 15*time.Second)
	})
}

func TestANewLeaderDecidesByWhatItSawItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.holds("gone", 15*time.Second, coordinated)
		w.stand("one", "1.1.0", "1.1.0")
		defer w.answers("one", 0)()
		time.Sleep(time.Minute)
		defer w.lead()()
		took := w.isHeldBy("one", 20*time.Second)
		assert.GreaterOrEqual(t, took, 15*time.Second)
	})
}

func TestALeaderLostInTheMiddleOfAnElectionCostsNoMoreThanANewOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		stop := w.lead()
		w.stand("one", "1.1.0", "1.1.0")
		w.stand("two", "1.2.0", "1.2.0")
		w.within(time.Second, "both are asked", func() bool {
			return w.candidate("one").Spec.PingTime != nil && w.candidate("two").Spec.PingTime != nil
		})
		stop()
		defer w.answers("one", 0)()
		defer w.answers("two", 0)()
		time.Sleep(time.Second) // the answers come while no controller runs
		defer w.lead()()
		w.isHeldBy("one", 2*time.Second)
	})
}

func TestAReleasedLeaseIsElectedAtOnce(t *testing.T) {
	in(t, func(w *world) {
		w.stand("one", "1.1.0", "1.1.0")
		w.stand("two", "1.2.0", "1.2.0")
		stop := w.answers("one", 0)
		defer w.answers("two", 0)()
		w.isHeldBy("one", time.Second)
		stop()
		w.withdraw("one")
		w.holds("", time.Second, func(l *coordinationv1.Lease) { l.Spec.Strategy = nil }) // client-go releases a Lease like this
		w.isHeldBy("two", time.Second)
		assert.Equal(t, oldest, *w.lease().Spec.Strategy)
		assert.EqualValues(t, 1, *w.lease().Spec.LeaseTransitions)
	})
}

// TestAChangeInBetweenWins makes a change before each write of the controller.
func TestAChangeInBetweenWins(t *testing.T) {
	t.Run("a renewal before an election", func(t *testing.T) {
		in(t, func(w *world) {
			w.holds("holder", 2*time.Second, coordinated)
			w.stand("other", "1.1.0", "1.1.0")
			defer w.answers("other", 0)()
			var renewals atomic.Int32 // the writes are sequential
			w.disturb(func(_ string, o object.Object) {
				if _, ok := o.(*coordinationv1.Lease); ok && renewals.Load() < 50 {
					renewals.Add(1)
					w.holds("holder", 2*time.Second, nil)
				}
			})
			w.within(10*time.Minute, "has renewed", func() bool {
				require.Contains(t, []string{"holder", "other"}, w.holder())
				require.False(t, w.holder() == "other" && renewals.Load() < 50, "a renewal lost")
				return renewals.Load() == 50
			})
			assert.Positive(t, w.count("elections", "elected", "refused"))
		})
	})
	t.Run("another Lease of the same name", func(t *testing.T) {
		in(t, func(w *world) {
			w.stand("one", "1.1.0", "1.1.0")
			defer w.answers("one", 0)()
			once := true
			w.disturb(func(deed string, _ object.Object) {
				if deed == "create" && once {
					once = false
					w.holds("quick", 15*time.Second, nil)
				}
			})
			w.isHeldBy("quick", time.Second)
			w.passes(5*time.Second, "the one who was first holds", func() bool { return w.holder() == "quick" })
		})
	})
	t.Run("a renewal before a candidate's removal", func(t *testing.T) {
		in(t, func(w *world) {
			w.stand("idle", "1.1.0", "1.1.0")
			renewed := 0
			w.disturb(func(deed string, _ object.Object) {
				if deed == "delete" && renewed < 5 {
					renewed++
					o := w.candidate("idle")
					o.Spec.RenewTime = &metav1.MicroTime{Time: time.Now()}
					require.NoError(t, w.Do(fsm.OpUpdate, o))
				}
			})
			w.within(6*RemoveAfter+10*time.Minute, "it is gone at last", func() bool { return w.candidate("idle") == nil })
			assert.Equal(t, 5, renewed)
			assert.Equal(t, 5, w.count("removed", "refused"))
			assert.Equal(t, 1, w.count("removed", "done"))
		})
	})
}

func TestALeaseWithoutCandidatesAndHolderEnds(t *testing.T) {
	in(t, func(w *world) {
		w.stand("one", "1.1.0", "1.1.0")
		stop := w.answers("one", 0)
		w.isHeldBy("one", time.Second)
		stop()
		w.withdraw("one")
		took := w.within(2*time.Minute, "the Lease has ended", func() bool { return w.lease() == nil })
		assert.GreaterOrEqual(t, took, EndAfter)
		assert.Equal(t, 1, w.count("elections", "ended", "done"))
	})
	in(t, func(w *world) { // a release by client-go removes the strategy
		w.stand("one", "1.1.0", "1.1.0")
		stop := w.answers("one", 0)
		w.isHeldBy("one", time.Second)
		stop()
		w.withdraw("one")
		w.holds("", time.Second, func(l *coordinationv1.Lease) { l.Spec.Strategy = nil })
		w.within(2*time.Minute, "the Lease has ended", func() bool { return w.lease() == nil })
	})
}

func TestLeasesThatAreNotToEndStay(t *testing.T) {
	for name, change := range map[string]func(l *coordinationv1.Lease){
		"never coordinated": func(*coordinationv1.Lease) {},
		"another strategy": func(l *coordinationv1.Lease) {
			l.Spec.Strategy = ptr.To[coordinationv1.CoordinatedLeaseStrategy]("a/b")
		},
	} {
		in(t, func(w *world) {
			w.holds("", time.Second, change)
			w.passes(10*time.Minute, name, func() bool { return w.lease() != nil })
		})
	}
	in(t, func(w *world) {
		for range 60 {
			w.holds("holder", 15*time.Second, coordinated)
			w.passes(10*time.Second, "a holder lives", func() bool { return w.holder() == "holder" })
		}
	})
	in(t, func(w *world) {
		w.holds("", 15*time.Second, coordinated)
		w.stand("dead", "1.1.0", "1.1.0")
		w.passes(10*time.Minute, "a candidate is there", func() bool { return w.lease() != nil })
	})
}

func TestCandidatesThatAreNotRenewedAreRemoved(t *testing.T) {
	in(t, func(w *world) {
		w.stand("idle", "1.1.0", "1.1.0")
		w.stand("without", "", "1.1.0")
		w.stand("alive", "1.1.0", "1.1.0") // renews only when it is pinged
		defer w.answers("alive", 0)()
		took := w.within(40*time.Minute, "both are gone", func() bool { return w.candidate("idle") == nil && w.candidate("without") == nil })
		assert.GreaterOrEqual(t, took, RemoveAfter)
		assert.Less(t, took, RemoveAfter+2*time.Minute)
		for range 24 {
			time.Sleep(5 * time.Minute)
			require.NotNil(t, w.candidate("alive"))
		}
		assert.Equal(t, 2, w.count("removed", "done"))
	})
	synctest.Test(t, func(t *testing.T) { // a new leader uses the times in the objects, but still pings
		w := newWorld(t)
		w.stand("idle", "", "1.1.0")
		w.stand("alive", "", "1.1.0")
		defer w.answers("alive", 0)()
		time.Sleep(time.Hour)
		defer w.lead()()
		took := w.within(10*time.Minute, "the idle one is gone", func() bool { return w.candidate("idle") == nil })
		assert.GreaterOrEqual(t, took, removeGrace)
		time.Sleep(10 * time.Minute)
		assert.NotNil(t, w.candidate("alive"))
	})
}

func TestAnUnknownStrategyIsLeftAlone(t *testing.T) {
	theirs := func(o *coordinationv1beta1.LeaseCandidate) { o.Spec.Strategy = "a/b" }
	in(t, func(w *world) {
		w.stand("one", "1.1.0", "1.1.0", theirs)
		w.passes(time.Minute, "there is no Lease", func() bool { return w.lease() == nil })
		assert.Zero(t, w.count("pings", "sent"))
	})
	in(t, func(w *world) {
		w.holds("", time.Second, func(l *coordinationv1.Lease) {
			l.Spec.Strategy = ptr.To[coordinationv1.CoordinatedLeaseStrategy]("a/b")
		})
		w.stand("one", "1.1.0", "1.1.0")
		defer w.answers("one", 0)()
		w.passes(time.Minute, "nobody holds", func() bool { return w.holder() == "" })
	})
}

func TestStrategiesThatDisagreeStopTheElectionUntilTheyAgree(t *testing.T) {
	in(t, func(w *world) {
		w.stand("one", "1.1.0", "1.1.0")
		w.stand("two", "1.1.0", "1.1.0", func(o *coordinationv1beta1.LeaseCandidate) { o.Spec.Strategy = "a/b" })
		defer w.answers("one", 0)()
		w.passes(time.Minute, "there is no Lease", func() bool { return w.lease() == nil })
		assert.Equal(t, 1, w.count("elections", "trouble", "strategies_disagree"))
		w.withdraw("two")
		w.isHeldBy("one", time.Second)
	})
}

// TestClocksOfCandidatesMayBeWrong has candidates whose clocks are hours ahead or behind. client-go answers a ping that is later than its
// renewTime, and repeats the answer until it is not. So client-go would answer a ping by this server's clock never, or without end.
func TestClocksOfCandidatesMayBeWrong(t *testing.T) {
	for _, ahead := range []time.Duration{-3 * time.Hour, -time.Second, time.Second, 3 * time.Hour} {
		for _, known := range []bool{true, false} {
			t.Run(fmt.Sprint(ahead, known), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					w := newWorld(t)
					if known {
						defer w.lead()()
					}
					w.stand("one", "1.1.0", "1.1.0", func(o *coordinationv1beta1.LeaseCandidate) {
						o.Spec.RenewTime = &metav1.MicroTime{Time: time.Now().Add(ahead)}
					})
					defer w.answers("one", ahead)()
					if !known {
						time.Sleep(time.Second)
						defer w.lead()()
					}
					w.isHeldBy("one", time.Second)
					before := w.State().Revision()
					w.holds("one", time.Hour, nil)
					time.Sleep(10 * time.Minute)
					assert.LessOrEqual(t, w.State().Revision()-before, uint64(2), "answers have an end")
				})
			})
		}
	}
}

func TestAPreferenceThatIsWipedAwayIsNotWrittenAtEveryRenewal(t *testing.T) {
	in(t, func(w *world) {
		w.stand("better", "1.1.0", "1.1.0")
		defer w.answers("better", 0)()
		for range 60 { // a holder without support for coordination, which renews every second
			w.holds("legacy", 15*time.Second, func(l *coordinationv1.Lease) { l.Spec.Strategy, l.Spec.PreferredHolder = nil, nil })
			time.Sleep(time.Second)
		}
		assert.LessOrEqual(t, w.count("elections", "preferred", "done"), 7)
		assert.Equal(t, "legacy", w.holder())
	})
}

func TestWritesThatFailAreTriedAgain(t *testing.T) {
	in(t, func(w *world) {
		w.mu.Lock()
		w.broken = errBroken
		w.mu.Unlock()
		w.stand("one", "1.1.0", "1.1.0")
		defer w.answers("one", 0)()
		time.Sleep(10 * time.Second)
		assert.LessOrEqual(t, w.count("pings", "failed"), 11, "but not without end")
		w.mu.Lock()
		w.broken = nil
		w.mu.Unlock()
		w.isHeldBy("one", 3*time.Second)
	})
}
