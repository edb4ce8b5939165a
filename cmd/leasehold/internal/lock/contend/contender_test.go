package contend

import (
	"context"
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// All times in this file are simulated.

const second = time.Second

func simulate(t *testing.T, test func(t *testing.T, s *store)) {
	synctest.Test(t, func(t *testing.T) { test(t, newStore()) })
}

// holding acquires the Lease and renews it until stop, which returns the result of Keep.
func holding(t *testing.T, c *Contender) (stop func() error) {
	_, err := c.Acquire(t.Context(), Forever)
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	kept := make(chan error, 1)
	go func() { kept <- c.Keep(ctx, func(time.Duration) {}) }()
	return func() error { cancel(); return <-kept }
}

// acquiredAfter returns the time from an event, a minute from now, to the acquisition by a contender that waits from now on.
func acquiredAfter(t *testing.T, s *store, w way, event func()) time.Duration {
	c, _ := s.contender("waiter", w)
	at := s.now() + time.Minute + second/2
	time.AfterFunc(at-s.now(), event)
	_, err := c.Acquire(t.Context(), Forever)
	require.NoError(t, err)
	return s.now() - at
}

func TestAWaiterTakesOverAsSoonAsItSafelyCan(t *testing.T) {
	release := func(_ *store, a *Contender, _ *link, stop func() error) { _ = stop(); _ = a.Release(true) }
	cut := func(_ *store, _ *Contender, l *link, _ func() error) { l.set(silent) }
	clear := func(s *store) {
		s.edit(func(l *coordinationv1.Lease) {
			l.Spec.HolderIdentity, l.Spec.LeaseDurationSeconds = new(""), new(int32(1))
		})
	}
	for name, c := range map[string]struct {
		way      way
		event    func(s *store, a *Contender, l *link, stop func() error)
		from, to time.Duration
	}{
		"release":                  {sound, release, 0, 10 * time.Millisecond},
		"release, without a watch": {blind, release, 0, 2100 * time.Millisecond},
		"release after an outage": {sound, func(_ *store, a *Contender, l *link, stop func() error) {
			l.set(closed)
			time.AfterFunc(8*second, func() { l.set(sound) })
			release(nil, a, l, stop)
		}, 8 * second, 9 * second},
		"silent holder":           {sound, cut, 13 * second, 15100 * time.Millisecond},
		"silent, without a watch": {blind, cut, 13 * second, 17100 * time.Millisecond},
		"deleted":                 {sound, func(s *store, _ *Contender, l *link, _ func() error) { l.set(silent); s.delete() }, 15 * second, 16 * second},
		"cleared by another":      {sound, func(s *store, _ *Contender, l *link, _ func() error) { l.set(silent); clear(s) }, 15 * second, 16 * second},
		"cleared, and the holder confirms its end": {sound, func(s *store, a *Contender, _ *link, stop func() error) {
			clear(s)
			time.Sleep(second)
			_ = stop()
			_ = a.Release(true)
		}, second, 2 * second},
		"holder of another kind": {sound, func(s *store, _ *Contender, l *link, _ func() error) {
			l.set(silent)
			s.edit(func(l *coordinationv1.Lease) {
				l.Spec.HolderIdentity, l.Spec.LeaseDurationSeconds = new("other"), new(int32(40))
			})
		}, 60 * second, 61 * second},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, s *store) {
				a, l := s.contender("a", sound)
				stop := holding(t, a)
				took := acquiredAfter(t, s, c.way, func() { c.event(s, a, l, stop) })
				assert.GreaterOrEqual(t, took, c.from)
				assert.LessOrEqual(t, took, c.to)
			})
		})
	}
}

func TestKeepEndsWhenTheLeaseIsTakenOrDeleted(t *testing.T) {
	for name, take := range map[string]func(*store){
		"deleted": (*store).delete,
		"taken":   func(s *store) { s.edit(func(l *coordinationv1.Lease) { l.Spec.HolderIdentity = new("thief") }) },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, s *store) {
				a, _ := s.contender("a", sound)
				stop := holding(t, a)
				time.Sleep(5 * second)
				take(s)
				left := s.get()
				time.Sleep(10 * time.Millisecond)
				assert.ErrorIs(t, stop(), ErrTaken)
				assert.NoError(t, a.Release(true))
				assert.Equal(t, left, s.get())
			})
		})
	}
}

func TestAReleaseSaysWhenItWas(t *testing.T) {
	simulate(t, func(t *testing.T, s *store) {
		a, _ := s.contender("a", sound)
		_ = holding(t, a)()
		renewed := s.get().Spec.RenewTime
		time.Sleep(second)
		assert.NoError(t, a.Release(true))
		assert.True(t, renewed.Before(s.get().Spec.RenewTime))
	})
}

func TestKeepSurvivesAnEditAndAnOutageOfFiveSeconds(t *testing.T) {
	for _, outage := range []way{silent, closed, {there: time.Millisecond, back: time.Hour, blind: true}} {
		for phase := range 20 {
			simulate(t, func(t *testing.T, s *store) {
				a, l := s.contender("a", sound)
				hold, err := a.Acquire(t.Context(), 0)
				require.NoError(t, err)
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				go func() {
					time.Sleep(10*second + time.Duration(phase)*second/10)
					l.set(outage)
					s.edit(func(l *coordinationv1.Lease) { l.Labels = map[string]string{"team": "a"} })
					time.Sleep(5 * second)
					l.set(sound)
				}()
				last := hold.Sent
				require.NoError(t, a.Keep(ctx, func(sent time.Duration) {
					assert.Less(t, s.now()-last, 9*second)
					last = sent
				}))
				assert.Less(t, s.now()-last, 3*second)
				assert.Equal(t, "a", s.get().Labels["team"])
			})
		}
	}
}

func TestAWaitEndsAsBusyOnlyBesideALivingHolder(t *testing.T) {
	simulate(t, func(t *testing.T, s *store) {
		a, l := s.contender("a", sound)
		holding(t, a)
		for _, wait := range []time.Duration{0, 7 * second} {
			b, _ := s.contender("b", sound)
			began := s.now()
			_, err := b.Acquire(t.Context(), wait)
			assert.ErrorIs(t, err, ErrBusy)
			assert.InDelta(t, max(wait, 2*second), s.now()-began, float64(second/10))
		}
		l.set(silent)
		time.Sleep(second)
		time.AfterFunc(second, func() { s.edit(func(l *coordinationv1.Lease) { l.Labels = map[string]string{"no": "renewal"} }) })
		c, _ := s.contender("c", sound)
		_, err := c.Acquire(t.Context(), 0)
		assert.NoError(t, err)
	})
}

func TestAWaitEndsWithTheErrorOfAServerThatKeepsFailing(t *testing.T) {
	forbidden := way{refusal: apierrors.NewForbidden(schema.GroupResource{}, "x", errors.New("no rights"))}
	for _, c := range []struct {
		way            way
		wait, from, to time.Duration
	}{
		{closed, 0, patience, 7 * second}, {silent, 0, patience, 10 * second}, {closed, time.Minute, time.Minute, 62 * second}, {forbidden, Forever, 0, second},
	} {
		simulate(t, func(t *testing.T, s *store) {
			a, _ := s.contender("a", c.way)
			_, err := a.Acquire(t.Context(), c.wait)
			require.Error(t, err)
			assert.NotErrorIs(t, err, ErrBusy)
			assert.True(t, c.from <= s.now() && s.now() <= c.to, "%v after %v", err, s.now())
		})
	}
}

func TestAWaiterOutlastsAnotherHostAtItsServersOldAddress(t *testing.T) {
	for lasts, acquires := range map[time.Duration]bool{4 * second: true, 2 * time.Minute: false} {
		simulate(t, func(t *testing.T, s *store) {
			a, _ := s.contender("a", sound)
			_, err := a.Acquire(t.Context(), Forever)
			require.NoError(t, err)
			b, l := s.contender("b", sound)
			time.AfterFunc(second, func() {
				l.set(way{refusal: &tls.CertificateVerificationError{Err: errors.New("other name")}, blind: true})
			})
			defer time.AfterFunc(second+lasts, func() { l.set(sound) }).Stop()
			_, err = b.Acquire(t.Context(), Forever)
			assert.Equal(t, acquires, err == nil, "%v", err)
		})
	}
}

func TestAStandbyOutlastsBriefRejections(t *testing.T) {
	rejected := way{refusal: apierrors.NewUnauthorized("Unauthorized"), blind: true}
	for name, c := range map[string]struct {
		outage, rejection time.Duration
		acquires          bool
	}{"brief": {0, 50 * second, true}, "brief, after a long outage": {time.Hour, 50 * second, true}, "lasting": {0, 70 * second, false}} {
		simulate(t, func(t *testing.T, s *store) {
			a, _ := s.contender("a", sound)
			_, err := a.Acquire(t.Context(), Forever)
			require.NoError(t, err)
			b, l := s.contender("b", sound)
			time.AfterFunc(second, func() { l.set(closed) })
			time.AfterFunc(2*second+c.outage, func() { l.set(rejected) })
			defer time.AfterFunc(2*second+c.outage+c.rejection, func() { l.set(sound) }).Stop()
			_, err = b.Acquire(t.Context(), Forever)
			assert.Equal(t, c.acquires, err == nil, "%s: %v", name, err)
		})
	}
}

func TestAWaiterSaysWhyItWaitsForADeletedLease(t *testing.T) {
	simulate(t, func(t *testing.T, s *store) {
		a, _ := s.contender("a", sound)
		_, err := a.Acquire(t.Context(), Forever)
		require.NoError(t, err)
		b, _ := s.contender("b", sound)
		var last string
		b.Tell = func(format string, args ...any) { last = fmt.Sprintf(format, args...) }
		time.AfterFunc(second, s.delete)
		_, err = b.Acquire(t.Context(), Forever)
		require.NoError(t, err)
		assert.Equal(t, "the Lease was deleted or replaced; waiting up to 15s for its former holder to stop", last)
	})
}

func TestAWaitBeyondItsLimitSaysHowLongItLasts(t *testing.T) {
	simulate(t, func(t *testing.T, s *store) {
		a, _ := s.contender("a", sound)
		a.Duration = time.Hour
		_, err := a.Acquire(t.Context(), Forever)
		require.NoError(t, err)
		b, _ := s.contender("b", sound)
		var warnings []string
		b.Warn = func(format string, args ...any) { warnings = append(warnings, fmt.Sprintf(format, args...)) }
		_, err = b.Acquire(t.Context(), 2*second)
		require.NoError(t, err)
		assert.Equal(t, []string{`the holder "a" has not renewed for 6s; waiting up to 59m54s more for the Lease to expire, even though that exceeds --wait`}, warnings)
	})
}

func TestAKeyStartsOnceAndKeepsEarlierKeysOut(t *testing.T) {
	simulate(t, func(t *testing.T, s *store) {
		for i, step := range []struct {
			key           string
			runs, started bool
		}{{"02", true, true}, {"02", false, false}, {"01", false, false}, {"", true, true}, {"02", false, false}, {"03", true, false}, {"02", false, false}, {"03", true, true}} {
			c, _ := s.contender(fmt.Sprint(i), sound)
			c.Once = step.key
			if _, err := c.Acquire(t.Context(), 0); step.runs {
				require.NoError(t, err, i)
				require.NoError(t, c.Release(step.started))
			} else {
				require.ErrorIs(t, err, map[bool]error{true: ErrLaterKey, false: ErrDone}[step.key == "01"], i)
			}
		}
	})
}

func TestAnAcquisitionWhoseAnswerIsLostIsRepeatedOrUndone(t *testing.T) {
	for _, interrupt := range []bool{false, true} {
		simulate(t, func(t *testing.T, s *store) {
			a, l := s.contender("a", blind)
			a.Once = "key"
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			time.AfterFunc(time.Millisecond, func() { l.set(way{there: time.Millisecond, back: time.Hour, blind: true}) }) // during the read
			time.AfterFunc(second, func() {
				if l.set(blind); interrupt {
					cancel()
				}
			})
			hold, err := a.Acquire(ctx, Forever)
			lease := s.get()
			assert.Equal(t, "2", lease.ResourceVersion)
			if interrupt {
				require.ErrorIs(t, err, context.Canceled)
				assert.Empty(t, *lease.Spec.HolderIdentity)
				assert.Empty(t, lease.Annotations)
				return
			}
			require.NoError(t, err)
			assert.Equal(t, "2", hold.Token)
			assert.Greater(t, hold.Sent, a.timeout())
			assert.Zero(t, *lease.Spec.LeaseTransitions)
		})
	}
}

// turn is the time for which a contender's work could run.
type turn struct {
	from, to time.Duration
	token    int
	key      string
}

var seeds = flag.Uint64("seeds", 40, "simulated runs of contenders on faulty links")

// Each contender's work runs as long as the guard's last resort allows, unless it ends before that.
func TestTurnsNeverOverlapOnLinksThatDelayAndLose(t *testing.T) {
	total := 0
	for seed := range *seeds {
		simulate(t, func(t *testing.T, s *store) {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
			defer cancel()
			var all sync.WaitGroup
			turns := make([][]turn, 4)
			for i := range turns {
				l := s.link(sound)
				all.Go(func() { disturb(ctx, l, rand.New(rand.NewPCG(seed, uint64(i)))) })
				all.Go(func() { turns[i] = takeTurns(ctx, l, i, rand.New(rand.NewPCG(^seed, uint64(i)))) })
			}
			all.Wait()
			sorted := slices.SortedFunc(slices.Values(slices.Concat(turns...)), func(a, b turn) int { return int(a.from - b.from) })
			key := ""
			for i, next := range sorted {
				if i > 0 {
					require.GreaterOrEqual(t, next.from, sorted[i-1].to, "seed %d", seed)
					require.Greater(t, next.token, sorted[i-1].token, "seed %d", seed)
				}
				if next.key != "" {
					require.Greater(t, next.key, key, "seed %d", seed)
					key = next.key
				}
			}
			total += len(sorted)
		})
	}
	assert.Greater(t, total, 20*int(*seeds), "too few turns to show anything")
}

func disturb(ctx context.Context, l *link, random *rand.Rand) {
	upTo := func(d time.Duration) time.Duration { return time.Duration(random.Int64N(int64(d))) }
	for ; ctx.Err() == nil; time.Sleep(upTo(25 * second)) {
		ways := []way{sound, sound, blind, silent, closed, {there: upTo(40 * second)}, {back: upTo(6 * second)}, {lag: upTo(40 * second)}, {back: 2900 * time.Millisecond}}
		l.set(ways[random.IntN(len(ways))])
	}
}

func takeTurns(ctx context.Context, l *link, who int, random *rand.Rand) (turns []turn) {
	for run := 0; ctx.Err() == nil; run++ {
		time.Sleep(time.Duration(random.Int64N(int64(3 * second))))
		c := &Contender{Server: l, Identity: fmt.Sprint(who, "-", run), Now: l.now, Tell: ignore, Warn: ignore}
		if c.Duration = time.Duration(15+15*random.IntN(2)) * second; random.IntN(3) == 0 {
			c.Once = fmt.Sprintf("%03d", l.now()/time.Minute)
		}
		hold, err := c.Acquire(ctx, []time.Duration{0, 20 * second, Forever}[random.IntN(3)])
		if err != nil {
			continue
		}
		token, _ := strconv.Atoi(hold.Token)
		from := l.now()
		work, end := context.WithTimeout(ctx, time.Duration(random.Int64N(int64(30*second))))
		left := func(sent time.Duration) time.Duration { return sent + c.Duration*13/15 - l.now() }
		guard := time.AfterFunc(left(hold.Sent), end)
		_ = c.Keep(work, func(sent time.Duration) { guard.Reset(left(sent)) })
		end()
		turns = append(turns, turn{from, l.now(), token, c.Once})
		if random.IntN(5) > 0 { // or it crashes
			_ = c.Release(true)
		}
	}
	return turns
}
