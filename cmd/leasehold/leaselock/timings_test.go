//go:build go1.25

package leaselock_test

import (
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// These tests check docs/develop/timings.md against client-go's elector with a single lock.

// advised returns the rows of the page's table: without ReleaseOnCancel, and with it.
func advised(t *testing.T) (rows []timings) {
	if _, err := os.Stat("../../../Makefile"); err != nil {
		t.Skip("the module is not in its repository")
	}
	text, err := os.ReadFile("../../../docs/develop/timings.md")
	require.NoError(t, err)
	for _, row := range regexp.MustCompile(`(?m)^\| (off|on) \| (\d+) s \| (\d+) s \| (\d+) s \| (\d+) s \|`).FindAllStringSubmatch(string(text), -1) {
		seconds := func(column int) time.Duration {
			d, _ := time.ParseDuration(row[column] + "s")
			return d
		}
		rows = append(rows, timings{release: row[1] == "on", lease: seconds(2), renew: seconds(3), retry: seconds(4), timeout: seconds(5)})
	}
	require.Len(t, rows, 2)
	return rows
}

// cutAtEachPhase delays a leader's answers, then cuts it off, and counts the runs with an overlap.
func cutAtEachPhase(t *testing.T, timings timings, late time.Duration) (overlaps int) {
	// The last cut lets a release read for almost a timeout, and then wait in vain for its write.
	for _, cut := range [][2]fault{{silent, silent}, {refused, refused}, {silent, {request: timings.timeout - 100*time.Millisecond, refuse: true}}} {
		for phase := time.Duration(0); phase < timings.retry+late; phase += 500 * time.Millisecond {
			overlaps += len(simulate(t, func(w *world) {
				a := w.replica("a", timings).run(oldAlone)
				w.after(time.Second)
				w.replica("b", eager(timings)).run(oldAlone)
				a.set(fault{answer: late, onlyWrites: true})
				w.after(timings.retry + phase)
				a.set(cut[0])
				w.after(timings.renew - time.Second)
				a.set(cut[1])
				require.Equal(w.t, []string{"b"}, w.after(timings.lease))
			}).overlaps)
		}
	}
	return overlaps
}

// cutAfterASlowRenewal delays the answers of one renewal, then cuts the leader off, and counts the runs with an overlap. A standby sees no
// change in a first renewal within the second of the acquisition, or in a write that client-go repeats after a lost answer.
func cutAfterASlowRenewal(t *testing.T, kind kind, timings timings, lost bool, delay time.Duration) (overlaps int) {
	for _, wait := range []time.Duration{0, timings.retry} {
		for cut := time.Second; cut < timings.renew+timings.retry; cut += timings.retry * 3 / 4 {
			overlaps += len(simulate(t, func(w *world) {
				a := w.replica("a", timings)
				a.from.set(fault{answer: 900 * time.Millisecond, onlyWrites: true})
				a.run(kind)
				w.after(50 * time.Millisecond)
				w.replica("b", eager(timings)).run(oldAlone)
				a.set(healthy)
				w.after(wait)
				a.from.set(fault{answer: delay})
				if lost {
					a.from.set(fault{answer: time.Hour, onlyWrites: true})
				}
				w.after(time.Second)
				a.from.set(fault{answer: delay})
				w.after(cut)
				a.set(silent)
				require.Equal(w.t, []string{"b"}, w.after(2*timings.lease))
			}).overlaps)
		}
	}
	return overlaps
}

// cutAfterSlowRenewals tries delays just below the limits of a renewal, with and without a lost answer.
func cutAfterSlowRenewals(t *testing.T, kind kind, timings timings) (overlaps int) {
	for _, delay := range []time.Duration{1800 * time.Millisecond, 2400 * time.Millisecond, 4900 * time.Millisecond} {
		overlaps += cutAfterASlowRenewal(t, kind, timings, false, delay) + cutAfterASlowRenewal(t, kind, timings, true, delay)
	}
	return overlaps
}

func TestLeaseDurationMustCoverASlowRenewalToo(t *testing.T) {
	for _, timings := range advised(t) {
		assert.Zero(t, cutAfterSlowRenewals(t, oldAlone, timings), "%+v", timings)
	}
	short := defaults
	short.lease = 22 * time.Second
	assert.NotZero(t, cutAfterSlowRenewals(t, oldAlone, short))
	assert.Zero(t, cutAfterASlowRenewal(t, oldAlone, defaults, false, 900*time.Millisecond))
}

func TestBothSurvivesASlowRenewalWithTheDefaultTimings(t *testing.T) {
	assert.Zero(t, cutAfterSlowRenewals(t, both, defaults))
}

func TestAdvisedTimingsGiveNoOverlapAtAnyPhaseOfACut(t *testing.T) {
	for _, timings := range advised(t) {
		assert.Zero(t, cutAtEachPhase(t, timings, 0), "%+v", timings)
		assert.Zero(t, cutAtEachPhase(t, timings, timings.timeout-10*time.Millisecond), "%+v", timings)
	}
}

// docs/reference/measurements.md has measured these three. The lease duration does not matter to a healthy holder.
func TestAdvisedTimingsKeepAHolderAsLongAsTheDefaults(t *testing.T) {
	for _, timings := range advised(t) {
		timings.lease, timings.release = defaults.lease, false
		assert.Equal(t, defaults, timings)
	}
}

func TestDefaultTimingsOverlapWithAReleaseOrALateAnswer(t *testing.T) {
	assert.Zero(t, cutAtEachPhase(t, defaults, 2900*time.Millisecond))
	assert.NotZero(t, cutAtEachPhase(t, defaults, 4*time.Second))
	assert.NotZero(t, cutAtEachPhase(t, defaults.releasing(), 0))
}

// The link returns during the release, after the lease duration has passed.
func TestReleaseClearsASuccessorOnlyWithTheDefaultTimings(t *testing.T) {
	clears := func(kind kind, timings timings) (n int) {
		for outage := timings.renew; outage < timings.lease+timings.timeout; outage += time.Second {
			n += len(simulate(t, func(w *world) {
				a := w.replica("a", timings).run(kind)
				w.after(time.Second)
				w.replica("b", eager(timings)).run(oldAlone)
				a.set(silent)
				w.after(outage)
				a.set(fault{request: timings.timeout - 100*time.Millisecond}) // as if TCP sent lost requests again
				w.after(2 * time.Second)
				a.set(healthy)
				w.after(timings.lease)
			}).cleared)
		}
		return n
	}
	assert.Zero(t, clears(oldAlone, advised(t)[1]))
	assert.Zero(t, clears(both, defaults.releasing()))
	assert.Equal(t, releaseIgnoresTheHolder(t), clears(oldAlone, defaults.releasing()) > 0)
}

// releaseIgnoresTheHolder reports whether this is client-go 0.34 to 0.37. They also clear a successor after a pause of the process.
func releaseIgnoresTheHolder(t *testing.T) bool {
	w := simulate(t, func(w *world) {
		a := w.replica("a", defaults.releasing()).run(oldAlone)
		w.after(time.Second)
		take(w.t, w.replica("b", defaults).from)
		a.stop()
	})
	t.Log("a release ignores the holder:", len(w.cleared) > 0)
	return len(w.cleared) > 0
}

// The link returns for the release, but its answer is lost. The page warns that no timings prevent this overlap.
func TestReleaseAfterAFailedRenewalOverlapsWithAnyTimings(t *testing.T) {
	overlaps := func(kind kind) []string {
		timings := advised(t)[1]
		return simulate(t, func(w *world) {
			a := w.replica("a", timings).run(kind)
			w.after(time.Second)
			w.replica("b", eager(timings)).run(oldAlone)
			a.set(silent)
			w.after(timings.renew)
			a.set(fault{answer: time.Hour, onlyWrites: true})
			w.after(2 * timings.lease)
		}).overlaps
	}
	assert.NotEmpty(t, overlaps(oldAlone))
	assert.Empty(t, overlaps(both))
}

func TestLeadUsesTheAdvisedTimingsByDefault(t *testing.T) {
	want := advised(t)[0]
	want.timeout = want.lease * 3 / 10
	for _, delay := range []time.Duration{want.timeout - 100*time.Millisecond, want.timeout + 100*time.Millisecond} {
		simulate(t, func(w *world) {
			a := w.replica("a", timings{timeout: time.Hour}).lead(0) // so that only Lead limits a request
			w.after(2*want.retry - 100*time.Millisecond)
			first := w.renewed()
			w.locked(func() {
				assert.EqualValues(t, want.lease/time.Second, *w.to.lease.Spec.LeaseDurationSeconds)
				assert.Equal(t, want.retry, first.Sub(w.to.lease.Spec.AcquireTime.Time))
			})
			a.set(fault{request: delay})
			w.after(want.retry + delay)
			assert.Equal(t, delay < want.timeout, w.renewed().After(first), "whether a renewal arrives after %v", delay)
		})
	}
}
