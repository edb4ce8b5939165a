package elections

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"

	"github.com/leasehold/leasehold/cmd/internal/lastrun"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/lock/election"
)

const (
	ms  = time.Millisecond
	job = 200 * ms
	// longestPause is the most that a waiter adds after a success.
	longestPause = election.LongestPause
)

// away returns the way of a replica whose round trip takes that much longer.
func away(extra time.Duration) way {
	return way{there: ms + extra/2, back: ms + extra/2, lag: ms + extra/2}
}

// looper runs one job after the other.
type looper struct {
	mu    sync.Mutex // guards what follows
	runs  int
	since time.Time // when the current wait began
	most  time.Duration
}

// loop starts a looper whose jobs last for a time, and return result. A restart takes up to 20 ms, and a new connection.
func (w *world) loop(elect elector, way way, lasting time.Duration, result error) *looper {
	l := &looper{since: time.Now()}
	r := &replica{link: &link{store: w.store, way: way}, name: fmt.Sprint(way.there+way.back, " away"), duration: duration}
	random := rand.New(rand.NewPCG(uint64(w.loopers), 0))
	w.loopers++
	w.running.Go(func() {
		for sleep(w.t.Context(), time.Duration(random.Int64N(int64(20*ms)))+2*(way.there+way.back)) {
			_ = elect(w.t.Context(), r, func(ctx context.Context, token uint64, _ time.Duration) error {
				defer w.begin(r, token)()
				l.mu.Lock()
				l.runs, l.most, l.since = l.runs+1, max(l.most, time.Since(l.since)), time.Now().Add(lasting)
				l.mu.Unlock()
				sleep(ctx, lasting)
				return result
			})
		}
	})
	return l
}

// loops starts a looper at each distance, with alternating electors.
func (w *world) loops(a, b elector, distances ...time.Duration) (all []*looper) {
	for i, distance := range distances {
		all = append(all, w.loop([]elector{a, b}[i%2], away(distance), job, nil))
	}
	return all
}

// result includes the current wait.
func (l *looper) result() (runs int, longestWait time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.runs, max(l.most, time.Since(l.since))
}

// queue returns a leader that has waited for three terms, and so makes newer waiters pause.
func (w *world) queue(elect elector) *replica {
	var all []*replica
	for range 4 {
		all = append(all, w.start("earlier", elect, healthy))
	}
	for range 3 {
		w.after(second).finish <- nil
	}
	leader := w.after(second)
	require.Contains(w.t, all, leader)
	return leader
}

// turnScenarios are the scenarios about the order of waiters.
var turnScenarios = map[string]func(w *world, a, b elector){
	"waiters that arrive during one job run in the order of their arrival": func(w *world, a, b elector) {
		for _, c := range []struct{ first, gap time.Duration }{{300 * ms, 300 * ms}, {30 * second, 300 * ms}, {10 * time.Minute, 6 * second}} {
			leader := w.start("leader", a, healthy)
			w.after(c.first - c.gap)
			var waiting []*replica
			for i := range 7 {
				w.after(c.gap)
				waiting = append(waiting, w.start(fmt.Sprint(i), []elector{a, b}[i%2], away(time.Duration(6-i)*ms/4)))
			}
			for _, next := range waiting {
				w.after(second)
				leader.finish <- nil
				w.takesOver(next, 0, longestPause)
				leader = next
			}
			leader.stop()
			<-leader.done
		}
	},
	"a burst of sixty jobs needs few requests": func(w *world, a, b elector) {
		var all []*replica
		for i := range 60 {
			all = append(all, w.start(fmt.Sprint(i), []elector{a, b}[i%2], healthy))
			w.after(20 * ms)
		}
		writes := 0
		for _, r := range all {
			r.finish <- nil
		}
		for _, r := range all {
			require.NoError(w.t, r.result())
			writes += r.written()
		}
		assert.Less(w.t, writes, 3*len(all), "two for each job, and few conflicts")
	},
	"waiters get the Lease in the order of the terms in which they came": func(w *world, a, b elector) {
		leader := w.queue(a)
		var waiting []*replica
		for _, distance := range []time.Duration{30 * ms, 15 * ms, 0} {
			waiting = append(waiting, w.start(fmt.Sprint(distance), b, away(distance)))
			w.after(second)
			w.edit(func(spec *coordinationv1.LeaseSpec) { *spec.LeaseTransitions++ })
			w.after(second)
		}
		for _, next := range waiting {
			leader.finish <- nil
			w.takesOver(next, 0, longestPause)
			leader = next
		}
	},
	"ten contenders up to 30 ms away share the Lease, with few requests": func(w *world, a, b elector) {
		all := w.loops(a, b, 0, 0, 0, 0, 5*ms, 10*ms, 15*ms, 20*ms, 25*ms, 30*ms)
		w.after(40 * second)
		var runs []int
		total := 0
		for _, l := range all {
			count, wait := l.result()
			runs, total = append(runs, count), total+count
			assert.Less(w.t, wait, 2*9*job, "twice the wait in a perfect queue")
		}
		assert.GreaterOrEqual(w.t, float64(slices.Min(runs)), 0.8*float64(total)/10, "%v", runs)
		assert.Less(w.t, w.requested(), 6*total)
	},
	"distant contenders get turns beside any number of near ones": func(w *world, a, b elector) {
		far := w.loops(b, b, 100*ms, 100*ms, 150*ms, 250*ms)
		for _, more := range []int{1, 1, 7, 20} {
			w.loops(a, a, make([]time.Duration, more)...)
			w.after(time.Minute)
		}
		for _, l := range far {
			_, wait := l.result()
			assert.Less(w.t, wait, 90*second)
		}
	},
	"a waiter gets a turn beside one contender that returns at once": func(w *world, a, b elector) {
		w.loops(a, a, 0)
		w.after(second)
		w.takesOver(w.start("waiter", b, away(150*ms)), 0, 56*(job+40*ms))
	},
	"a distant waiter gets a turn beside contenders that alternate in a fixed cycle": func(w *world, a, b elector) {
		for start := range int32(4) {
			w.replace(coordinationv1.LeaseSpec{LeaseTransitions: &start})
			ctx, stop := context.WithCancel(w.t.Context())
			var near sync.WaitGroup
			for _, restart := range []time.Duration{100 * ms, 300 * ms} { // these starve the waiter if oneIn uses a remainder
				near.Go(func() {
					for r := (&replica{link: &link{store: w.store, way: healthy}, duration: duration}); sleep(ctx, restart); {
						_ = a(ctx, r, func(context.Context, uint64, time.Duration) error { time.Sleep(job); return nil })
					}
				})
			}
			w.after(3 * second)
			waiter := w.start("waiter", b, away(150*ms))
			// Not every term that oneIn selects lets the waiter in: a near contender may have waited longer than the last holder.
			w.takesOver(waiter, 0, 90*second)
			stop()
			waiter.stop()
			near.Wait()
			<-waiter.done
		}
	},
	"a standby takes over after a single failure, in whichever term": func(w *world, a, b elector) {
		for start := range int32(16) {
			w.replace(coordinationv1.LeaseSpec{LeaseTransitions: &start})
			former, leader := w.pair(a, a, healthy)
			former.stop()
			require.Same(w.t, leader, w.after(stopping+second))
			standby := w.start("standby", b, healthy)
			w.after(second)
			leader.finish <- errFailed
			w.takesOver(standby, 0, longestPause)
			standby.finish <- nil
			<-standby.done
		}
	},
	"a distant standby takes over from one failing replica": func(w *world, a, b elector) {
		w.loop(a, healthy, 3*second, errFailed)
		w.after(second)
		w.takesOver(w.start("standby", b, away(150*ms)), 0, 3*second)
	},
	"a distant standby takes over from two failing replicas": func(w *world, a, b elector) { w.outlasts(2, a, b) },
	"a distant standby takes over from ten failing replicas": func(w *world, a, b elector) { w.outlasts(10, a, b) },
	"a graceful stop hands over at once, even to the newest waiter": func(w *world, a, b elector) {
		leader, standby := w.queue(a), w.start("standby", b, healthy)
		leader.stop()
		w.takesOver(standby, stopping-instant, stopping+instant)
	},
	"a record from an earlier term causes no pause": func(w *world, a, b elector) {
		leader, other := w.queue(a), w.start("other", clientGo, healthy)
		leader.finish <- nil
		require.Same(w.t, other, w.after(poll))
		standby := w.start("standby", b, healthy)
		w.after(second)
		other.finish <- nil
		w.takesOver(standby, 0, instant)
	},
	"a Lease without contention is taken at once, with a read and a write": func(w *world, a, b elector) {
		w.queue(a).finish <- nil
		w.after(longestPause)
		for range 64 {
			w.after(400 * ms)
			before := w.requested()
			r := w.start("alone", b, blind)
			w.takesOver(r, 0, 4*ms)
			assert.LessOrEqual(w.t, w.requested()-before, 3, "the third is the watch")
			r.finish <- nil
			<-r.done
		}
	},
	"a lone contender that returns at once pauses for long in one term of 32": func(w *world, a, b elector) {
		paused := 0
		for i := range 320 {
			r := w.start("alone", []elector{a, b}[i%2], blind)
			if w.after(turn) == nil {
				paused++
			}
			r.finish <- nil
			<-r.done
		}
		assert.InDelta(w.t, 10, paused, 1)
	},
	"waiters that have left delay the next by a bounded pause": func(w *world, a, b elector) {
		var left []*replica
		for range 30 {
			left = append(left, w.start("left", a, healthy))
		}
		for range 20 {
			w.after(second).finish <- nil
		}
		leader, next := w.after(second), w.start("next", b, healthy)
		for _, r := range left {
			if r != leader {
				r.stop()
			}
		}
		w.after(second)
		leader.finish <- nil
		w.takesOver(next, 10*50*ms, longestPause+instant)
	},
	"a forged record delays a waiter by a bounded pause, however often it is written": func(w *world, a, b elector) {
		leader := w.start("leader", a, healthy)
		w.after(second)
		leader.finish <- nil
		<-leader.done
		forge := func(lease *coordinationv1.Lease) {
			run := lastrun.Decode(lease.Annotations[lastrun.Annotation])
			run.Waited, run.Finished.Time = 1<<63-1, time.Now().Add(time.Hour)
			lease.Annotations[lastrun.Annotation] = run.Encode()
		}
		w.rewrite(forge)
		next := w.start("next", b, healthy)
		for range longestPause / (20 * ms) {
			w.after(20 * ms)
			w.rewrite(forge)
		}
		assert.Same(w.t, next, w.after(0))
	},
}

// outlasts starts a standby 150 ms away from replicas whose work fails after 100 ms.
func (w *world) outlasts(failing int, a, b elector) {
	for range failing {
		w.loop(a, healthy, 100*ms, errFailed)
	}
	w.after(20 * second)
	w.takesOver(w.start("standby", b, away(150*ms)), 0, 20*second)
}
