//go:build go1.25

package leaselock_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/client-go/tools/leaderelection/resourcelock"

	"github.com/leasehold/leasehold/cmd/leasehold/leaselock"
)

// managed starts an elector as a manager does. The function that it returns stops the elector, and ends the manager's Start with an error.
func (r *replica) managed(inner kind) (stop func(error) error) {
	var lock *leaselock.ReleasingLock
	r.run(func(from, to resourcelock.Interface) resourcelock.Interface {
		lock = leaselock.Releasing(inner(from, to))
		return lock
	})
	r.w.after(time.Second)
	return func(err error) error {
		ctx, cancel := context.WithCancel(r.w.t.Context())
		return lock.Run(ctx, func(context.Context) error {
			cancel()
			r.stop()
			<-r.ended
			return err
		})
	}
}

func TestAManagerReleasesOnlyAfterACleanShutdown(t *testing.T) {
	lose := func(w *world, a *replica) { outage(w, a, 13*time.Second) }
	for name, c := range map[string]struct {
		timings timings
		before  func(*world, *replica)
		err     error
		holder  string
		lost    bool
	}{
		"a clean shutdown":                    {timings: defaults},
		"a shutdown that timed out":           {timings: defaults, err: context.DeadlineExceeded, holder: "a"},
		"the same with ReleaseOnCancel":       {timings: defaults.releasing(), err: context.DeadlineExceeded, holder: "a"},
		"a clean one with ReleaseOnCancel":    {timings: defaults.releasing()},
		"a renewal in flight":                 {timings: defaults, before: func(w *world, a *replica) { a.set(fault{answer: time.Second}); w.after(1500 * time.Millisecond) }},
		"a brief outage during the release":   {timings: defaults, before: func(_ *world, a *replica) { a.set(refused); time.AfterFunc(time.Second, func() { a.set(healthy) }) }},
		"an outage that is over":              {timings: defaults, before: func(w *world, a *replica) { outage(w, a, 4*time.Second); w.after(3 * time.Second) }},
		"a renewal that has just failed":      {timings: defaults, before: func(w *world, a *replica) { outage(w, a, 3500*time.Millisecond) }, holder: "a"},
		"an election lost while it shut down": {timings: advised(t)[0], before: lose, holder: "a", lost: true},
		"the same with a release":             {timings: advised(t)[0].releasing(), before: lose, holder: "a", lost: true},
		"a successor": {timings: defaults, holder: "b", before: func(w *world, _ *replica) {
			b := w.replica("b", defaults)
			take(w.t, b.from)
			if w.holders()[1] != "" {
				take(w.t, b.to)
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			for i, inner := range []kind{oldAlone, both} {
				simulate(t, func(w *world) {
					a := w.replica("a", c.timings)
					stop := a.managed(inner)
					require.Equal(w.t, []string{"a"}, w.leaders())
					if c.before != nil {
						c.before(w, a)
					}
					if c.lost {
						assert.ErrorIs(t, stop(nil), leaselock.ErrStillRunning)
					} else {
						assert.Equal(t, c.err, stop(c.err))
					}
					assert.Equal(t, [][2]string{{c.holder, ""}, {c.holder, c.holder}}[i], w.holders())
				})
			}
		})
	}
}

// A manager's elector gives up during the shutdown, but its Start keeps waiting for the work.
func TestAManagerThatLosesItsLeaseDuringTheShutdownExitsInTime(t *testing.T) {
	for _, inner := range []kind{oldAlone, both} {
		for _, lease := range []time.Duration{15 * time.Second, 25 * time.Second} {
			simulate(t, func(w *world) {
				chosen := defaults
				chosen.lease = lease
				var lock *leaselock.ReleasingLock
				a := w.replica("a", chosen).run(func(from, to resourcelock.Interface) resourcelock.Interface {
					lock = leaselock.Releasing(inner(from, to))
					return lock
				})
				time.AfterFunc(time.Second, func() { w.replica("b", eager(chosen)).run(oldAlone) })
				cut := time.Now().Add(time.Minute)
				time.AfterFunc(time.Minute, func() { a.set(silent) })
				err := lock.Run(w.t.Context(), func(context.Context) error {
					<-w.t.Context().Done()
					return nil
				})
				assert.ErrorIs(t, err, leaselock.ErrStillRunning)
				assert.True(t, time.Now().After(cut))
				assert.NotContains(t, w.after(time.Second), "b", "the process needs time to exit")
				assert.Equal(t, "a", w.holders()[0])
			})
		}
	}
}

// A standby compares whole seconds, so it may count from the first write.
func TestARenewalInTheSameSecondGivesAManagerNoMoreTime(t *testing.T) {
	simulate(t, func(w *world) {
		lock := leaselock.Releasing(w.replica("a", defaults).from.lock())
		assert.ErrorIs(t, lock.Run(w.t.Context(), func(ctx context.Context) error {
			next := record("a")
			next.RenewTime.Time = time.Now()
			assert.NoError(t, lock.Create(ctx, next))
			time.Sleep(900 * time.Millisecond)
			next.RenewTime.Time = time.Now()
			assert.NoError(t, lock.Update(ctx, next))
			time.Sleep(11500 * time.Millisecond)
			return nil
		}), leaselock.ErrStillRunning)
		w.after(time.Second)
	})
}

func TestAManagerThatIsElectedAfterASlowReadKeepsRunning(t *testing.T) {
	simulate(t, func(w *world) {
		patient := defaults
		patient.timeout = time.Hour
		a := w.replica("a", patient)
		a.set(fault{request: time.Minute})
		lock := leaselock.Releasing(a.from.lock())
		assert.NoError(t, lock.Run(w.t.Context(), func(context.Context) error {
			a.run(func(_, _ resourcelock.Interface) resourcelock.Interface { return lock })
			w.after(time.Second)
			a.set(healthy)
			assert.Equal(t, []string{"a"}, w.after(2*time.Minute))
			a.stop()
			<-a.ended
			return nil
		}))
	})
}

func outage(w *world, r *replica, lasting time.Duration) {
	r.set(refused)
	w.after(lasting)
	r.set(healthy)
}

func TestAStandbyManagerReleasesNothing(t *testing.T) {
	simulate(t, func(w *world) {
		w.replica("a", defaults).managed(both)
		assert.NoError(t, w.replica("b", defaults).managed(both)(nil))
		assert.Equal(t, [2]string{"a", "a"}, w.holders())
	})
}

func TestReleasingNoLockNeverLeads(t *testing.T) {
	_, _, err := leaselock.Releasing(nil).Get(t.Context())
	assert.ErrorContains(t, err, "leaselock.Releasing: the lock is nil")
}

func TestReleasingRejectsADurationBelowThreeSeconds(t *testing.T) {
	simulate(t, func(w *world) {
		lock := leaselock.Releasing(w.replica("a", defaults).from.lock())
		record := resourcelock.LeaderElectionRecord{HolderIdentity: "a", LeaseDurationSeconds: 2}
		assert.EqualError(t, lock.Create(w.t.Context(), record), "leaselock.Releasing: the lease duration is 2 s, and must be at least 3 s")
		assert.Empty(t, w.holders()[0])
		record.LeaseDurationSeconds = 3
		assert.NoError(t, lock.Create(w.t.Context(), record))
		assert.Equal(t, "a", w.holders()[0])
	})
}

func TestAManagerThatResumesWithoutANetworkExitsAtOnce(t *testing.T) {
	simulate(t, func(w *world) {
		var lock *leaselock.ReleasingLock
		a := w.replica("a", defaults).run(func(from, _ resourcelock.Interface) resourcelock.Interface {
			lock = leaselock.Releasing(from)
			return lock
		})
		resumed := time.Now().Add(time.Minute)
		time.AfterFunc(time.Minute, func() {
			a.set(silent)
			leaselock.Resume(t, time.Minute)
		})
		err := lock.Run(w.t.Context(), func(context.Context) error {
			<-w.t.Context().Done()
			return nil
		})
		assert.ErrorIs(t, err, leaselock.ErrStillRunning)
		assert.WithinDuration(t, resumed, time.Now(), 300*time.Millisecond, "in simulated time")
	})
}
