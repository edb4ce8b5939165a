//go:build go1.25

package leaselock_test

import (
	"context"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/tools/leaderelection/resourcelock"

	"github.com/leasehold/leasehold/cmd/leasehold/leaselock"
)

var rivals = map[string]kind{"old lock alone": oldAlone, "both": both, "new lock alone": newAlone}

func forEachRival(t *testing.T, scenario func(t *testing.T, w *world, rival kind)) {
	for name, rival := range rivals {
		t.Run(name, func(t *testing.T) {
			w := simulate(t, func(w *world) { scenario(w.t, w, rival) })
			assert.Empty(t, w.overlaps)
			assert.Empty(t, w.cleared)
		})
	}
}

func record(holder string) resourcelock.LeaderElectionRecord {
	return resourcelock.LeaderElectionRecord{HolderIdentity: holder, LeaseDurationSeconds: 15}
}

// take makes a link's replica the holder at that server, without an elector.
func take(t *testing.T, l *link) {
	lock := l.lock()
	if _, _, err := lock.Get(t.Context()); err != nil {
		require.NoError(t, lock.Create(t.Context(), record(l.r.id)))
	}
	require.NoError(t, lock.Update(t.Context(), record(l.r.id)))
}

func TestBothWaitsForALivingRivalAndSucceedsADeadOne(t *testing.T) {
	forEachRival(t, func(t *testing.T, w *world, rival kind) {
		a := w.replica("a", defaults).run(rival)
		w.after(time.Second)
		w.replica("b", defaults).run(both)
		require.Equal(t, []string{"a"}, w.after(time.Minute))
		a.kill()
		require.Empty(t, w.after(12*time.Second))
		require.Equal(t, []string{"b"}, w.after(13*time.Second))
		assert.Equal(t, [2]string{"b", "b"}, w.holders())
	})
}

func TestRivalWaitsForBothAndFollowsItsReleaseAtOnce(t *testing.T) {
	forEachRival(t, func(t *testing.T, w *world, rival kind) {
		a := w.replica("a", defaults.releasing()).run(both)
		w.after(time.Second)
		w.replica("b", defaults).run(rival)
		require.Equal(t, []string{"a"}, w.after(time.Minute))
		a.stop()
		assert.Equal(t, []string{"b"}, w.after(5*time.Second))
	})
}

func TestStopDuringARenewalReleases(t *testing.T) {
	simulate(t, func(w *world) {
		a := w.replica("a", defaults.releasing()).run(both)
		w.after(time.Second)
		a.from.set(fault{answer: time.Hour, onlyWrites: true})
		w.after(2 * time.Second)
		a.set(healthy)
		a.stop()
		<-a.ended
		assert.Equal(w.t, [2]string{}, w.holders())
	})
}

func TestLongerDurationOfTwoHoldersCounts(t *testing.T) {
	patient := timings{lease: time.Minute, renew: 50 * time.Second, retry: 2 * time.Second, timeout: 5 * time.Second}
	forEachRival(t, func(t *testing.T, w *world, rival kind) {
		dead := w.replica("dead", defaults)
		take(t, dead.from)
		take(t, dead.to)
		w.replica("a", patient).run(rival)
		require.Equal(t, []string{"a"}, w.after(70*time.Second))
		b := w.replica("b", defaults)
		seen, _, err := both(b.from.lock(), b.to.lock()).Get(t.Context())
		require.NoError(t, err)
		assert.Equal(t, 60, seen.LeaseDurationSeconds)
	})
}

func TestReplicasWithOneLockEachDoNotDeadlock(t *testing.T) {
	w := simulate(t, func(w *world) {
		a, b := w.replica("a", defaults), w.replica("b", defaults)
		take(w.t, a.from)
		take(w.t, b.to)
		a.run(both)
		b.run(both)
		require.Empty(w.t, w.after(14*time.Second))
		assert.Len(w.t, w.after(time.Minute), 1)
	})
	assert.Empty(t, w.overlaps)
}

func TestReplicaThatCannotWriteOneLockLeavesTheOtherToItsRivals(t *testing.T) {
	simulate(t, func(w *world) {
		a := w.replica("a", defaults)
		a.to.set(readOnly)
		a.run(both)
		w.after(time.Second)
		w.replica("b", defaults).run(oldAlone)
		assert.Equal(w.t, []string{"b"}, w.after(time.Second))
	})
	simulate(t, func(w *world) {
		a := w.replica("a", defaults)
		a.from.set(readOnly)
		a.run(both)
		w.after(time.Second)
		w.replica("b", defaults).run(newAlone)
		assert.Equal(w.t, []string{"b"}, w.after(20*time.Minute))
	})
}

func TestOneLeaseUnderTwoAddressesIsOneLock(t *testing.T) {
	w := simulate(t, func(w *world) {
		w.to = w.from
		a := w.replica("a", defaults.releasing()).run(both)
		w.after(time.Second)
		w.replica("b", defaults).run(both)
		require.Equal(w.t, []string{"a"}, w.after(time.Minute))
		a.stop()
		assert.Equal(w.t, []string{"b"}, w.after(5*time.Second))
	})
	assert.Empty(t, w.overlaps)
}

// The released old lock has a duration of 1 s, which MultiLock reports for both.
func TestStalledLeaderKeepsTheNewLockBesideAReleasedOldOne(t *testing.T) {
	w := simulate(t, func(w *world) {
		former := w.replica("former", defaults.releasing()).run(oldAlone)
		w.after(time.Second)
		former.stop()
		a := w.replica("a", defaults).run(newAlone)
		w.after(time.Second)
		w.replica("b", eager(defaults)).run(both)
		a.set(refused)
		w.after(6 * time.Second)
		a.set(healthy)
		assert.Equal(w.t, []string{"a"}, w.after(time.Minute))
	})
	assert.Empty(t, w.overlaps)
}

func TestOnlyMultiLockOverwritesARivalThatCameAfterItsRead(t *testing.T) {
	overlaps := func(kind kind) []string {
		return simulate(t, func(w *world) {
			former := w.replica("former", defaults.releasing()).run(both)
			w.after(time.Second)
			former.stop()
			<-former.ended
			b := w.replica("b", defaults)
			b.set(fault{request: time.Second, onlyWrites: true})
			b.run(kind)
			w.after(time.Second / 2)
			b.set(healthy)
			w.replica("a", defaults).run(newAlone)
			w.after(time.Minute)
		}).overlaps
	}
	assert.Empty(t, overlaps(both))
	assert.Equal(t, []string{"b beside [a]"}, overlaps(multiLock))
}

// Each write is answered within the timeout, but a rival has counted since the first.
func TestSlowWritesBeforeACutGiveNoOverlap(t *testing.T) {
	for _, delay := range []time.Duration{900 * time.Millisecond, 2400 * time.Millisecond, 4900 * time.Millisecond} {
		for cut := 2 * time.Second; cut < 15*time.Second; cut += 500 * time.Millisecond {
			w := simulate(t, func(w *world) {
				a := w.replica("a", defaults).run(both)
				w.after(time.Second)
				w.replica("b", eager(defaults)).run(newAlone)
				a.set(fault{answer: delay, onlyWrites: true})
				w.after(cut)
				a.set(silent)
				require.Equal(w.t, []string{"b"}, w.after(20*time.Second))
			})
			require.Empty(t, w.overlaps, "delay %s, cut after %s", delay, cut)
		}
	}
}

// pausingLock pauses the process after a creation, whatever the deadline.
type pausingLock struct{ resourcelock.Interface }

func (l pausingLock) Create(ctx context.Context, record resourcelock.LeaderElectionRecord) error {
	defer time.Sleep(5 * time.Second)
	return l.Interface.Create(ctx, record)
}

func TestWritesThatSucceedTooLateAreAFailure(t *testing.T) {
	simulate(t, func(w *world) {
		a := w.replica("a", defaults)
		lock := both(pausingLock{a.from.lock()}, a.to.lock())
		_, _, err := lock.Get(w.t.Context())
		require.True(w.t, apierrors.IsNotFound(err), err)
		assert.ErrorContains(w.t, lock.Create(w.t.Context(), record("a")), "writing both locks took more than")
	})
}

// eager returns the timings of a standby that asks so often that it takes over at the first possible moment.
func eager(t timings) timings {
	t.retry, t.release = 50*time.Millisecond, false
	return t
}

// holding returns the lock of a replica that has just acquired it.
func holding(w *world) (*replica, resourcelock.Interface) {
	a := w.replica("a", defaults)
	lock := both(a.from.lock(), a.to.lock())
	_, _, err := lock.Get(w.t.Context())
	require.True(w.t, apierrors.IsNotFound(err), err)
	require.NoError(w.t, lock.Create(w.t.Context(), record("a")))
	return a, lock
}

func TestUpdateAfterHalfAGetOverwritesNobody(t *testing.T) {
	simulate(t, func(w *world) {
		a, lock := holding(w)
		take(w.t, w.replica("b", defaults).to)
		a.from.set(refused)
		_, _, err := lock.Get(w.t.Context())
		require.EqualError(w.t, err, "old lock ns/lock: refused")
		a.from.set(healthy)
		assert.Error(w.t, lock.Update(w.t.Context(), record("a")))
		assert.Equal(w.t, [2]string{"a", "b"}, w.holders())
	})
}

func TestReleaseClearsOnlyOwnHolds(t *testing.T) {
	for _, readFirst := range []bool{false, true} { // client-go does from 0.34 on
		simulate(t, func(w *world) {
			_, lock := holding(w)
			take(w.t, w.replica("b", defaults).to)
			if readFirst {
				_, _, err := lock.Get(w.t.Context())
				require.NoError(w.t, err)
			}
			require.NoError(w.t, lock.Update(w.t.Context(), record("")))
			assert.Equal(w.t, [2]string{"", "b"}, w.holders())
		})
	}
}

func TestFailedRenewalIsNotFollowedByARelease(t *testing.T) {
	simulate(t, func(w *world) {
		a := w.replica("a", defaults.releasing()).run(both)
		w.after(time.Second)
		a.from.set(readOnly)
		<-a.ended
		assert.Equal(w.t, [2]string{"a", "a"}, w.holders())
	})
}

func TestBadArgumentsAreNamedAndWriteNothing(t *testing.T) {
	lock := func(identity string) resourcelock.Interface { // without a client, so that a request would panic
		return &resourcelock.LeaseLock{LockConfig: resourcelock.ResourceLockConfig{Identity: identity}}
	}
	for _, c := range []struct {
		from, to resourcelock.Interface
		cause    string
	}{
		{lock("a"), lock("b"), `the old lock has the identity "a" and the new lock "b": both must have the same identity`},
		{lock(""), lock(""), "the locks have no identity"},
		{nil, lock("a"), "the old lock is nil"},
		{lock("a"), (*resourcelock.LeaseLock)(nil), "the new lock is nil"},
	} {
		bad := leaselock.Both(c.from, c.to)
		_, _, err := bad.Get(context.Background())
		for _, err := range []error{err, bad.Create(t.Context(), record("a")), bad.Update(t.Context(), record("a"))} {
			assert.EqualError(t, err, "leaselock.Both: "+c.cause)
		}
		assert.Empty(t, bad.Identity())
	}
}

func TestModuleAsksForOldVersionsAndNothingOfLeasehold(t *testing.T) {
	file, err := os.ReadFile("go.mod")
	require.NoError(t, err)
	assert.Contains(t, string(file), "\ngo 1.19\n")
	assert.Contains(t, string(file), "k8s.io/client-go v0.26.0\n")
	assert.NotRegexp(t, `(?m)^(replace|toolchain)|leasehold/leasehold v`, string(file))
}
