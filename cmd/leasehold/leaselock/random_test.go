//go:build go1.25

package leaselock_test

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
)

var moves = flag.Int("moves", 25, "how many moves there and back to simulate for each timing")

func TestRandomFaultsDuringAMoveGiveNoOverlap(t *testing.T) {
	long := defaults.releasing()
	long.lease = 30 * time.Second
	terms := 0
	for _, timings := range []timings{defaults, long} {
		for seed := range *moves {
			w := simulate(t, func(w *world) {
				assert.True(w.t, moveUnderFaults(w, uint64(seed), both, timings), "nobody leads after the faults: seed %d", seed)
			})
			require.Empty(t, w.overlaps, "seed %d", seed)
			require.Empty(t, w.cleared, "seed %d", seed)
			terms += w.terms
		}
	}
	t.Logf("%d terms of leaders", terms)
	assert.Greater(t, terms, 10**moves)
}

func TestRandomFaultsCatchMultiLock(t *testing.T) {
	for seed := range 2000 {
		if w := simulate(t, func(w *world) { moveUnderFaults(w, uint64(seed), multiLock, defaults) }); len(w.overlaps) > 0 {
			t.Logf("seed %d: %s", seed, w.overlaps)
			return
		}
	}
	t.Fatal("no overlap")
}

// showingEachWrite gives each write of a lock another second, so that standbys notice all of them.
func showingEachWrite(kind kind) kind {
	return func(from, to resourcelock.Interface) resourcelock.Interface {
		return &counting{Interface: kind(from, to)}
	}
}

type counting struct {
	resourcelock.Interface
	writes int64
}

func (c *counting) Update(ctx context.Context, record resourcelock.LeaderElectionRecord) error {
	c.writes++
	record.RenewTime.Time = time.Unix(c.writes, 0)
	return c.Interface.Update(ctx, record)
}

// moveUnderFaults rolls three replicas to the new lock and back. It reports whether one led whenever the faults had paused.
// The seed fixes the faults, but not the jitter of the electors.
func moveUnderFaults(w *world, seed uint64, middle kind, timings timings) (live bool) {
	random := rand.New(rand.NewPCG(seed, 0))
	upTo := func(d time.Duration) time.Duration { return time.Duration(random.Int64N(int64(d))) }
	stages := []kind{oldAlone, middle, newAlone, middle, oldAlone}
	var replicas [3]*replica
	var stage [3]int
	started := 0
	start := func(i int) {
		own := timings
		own.release = timings.release && stage[i]%2 == 1 // client-go's own release is not safe
		started++
		kind := stages[stage[i]]
		if stage[i]%2 == 0 && timings.lease <= time.Second+timings.retry+2*timings.renew { // too short for a slow renewal of a single lock
			kind = showingEachWrite(kind)
		}
		replicas[i] = w.replica(fmt.Sprint("r", started), own).run(kind)
	}
	restartEnded := func() {
		for i, r := range replicas {
			select {
			case <-r.ended:
				start(i)
			default:
			}
		}
	}
	for i := range replicas {
		start(i)
	}

	live = true
	for step := range 4 * len(replicas) {
		for range 12 {
			i := random.IntN(len(replicas))
			r := replicas[i]
			late := timings.timeout
			if stage[i]%2 == 0 { // a single lock is not safe with later answers
				late = min(late, timings.lease-timings.renew-timings.retry-100*time.Millisecond)
			}
			faults := []fault{healthy, healthy, silent, refused, readOnly, {answer: time.Hour}, {answer: time.Hour, onlyWrites: true},
				{request: upTo(timings.timeout)}, {answer: upTo(late)}, {answer: upTo(late), onlyWrites: true}}
			switch f := faults[random.IntN(len(faults))]; random.IntN(10) {
			case 0:
				r.kill()
			case 1:
				r.stop()
			case 2, 3, 4:
				r.from.set(f)
			case 5, 6, 7:
				r.to.set(f)
			default:
				r.set(f)
			}
			w.after(upTo(timings.lease / 2))
			restartEnded()
		}
		for range 10 {
			for _, r := range replicas {
				r.set(healthy)
			}
			restartEnded()
			if len(w.after(timings.lease)) > 0 {
				break
			}
		}
		live = live && len(w.leaders()) > 0

		i := step % len(replicas)
		replicas[i].stop()
		stage[i]++
		start(i)
	}
	return live
}
