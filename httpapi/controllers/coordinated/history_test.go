package coordinated

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/controllers/controllertest"
)

// The times of the components in these tests, in client-go's proportions.
const (
	componentLease  = 6 * time.Second
	componentRenews = 4 * time.Second // a component believes that it leads for so long after a renewal
	componentPeriod = time.Second
)

// component is a process that uses client-go: a candidate that answers pings, and an elector.
type component struct {
	w       *world
	name    string
	version string
	random  *rand.Rand
	stop    func()

	mu      sync.Mutex // guards what follows
	paused  time.Time  // it is suspended until then, without noticing
	leading []term
}

// term is a time during which a component believed that it led.
type term struct {
	name       string
	from, till time.Time
}

func (w *world) startComponent(name, version string, seed uint64) *component {
	c := &component{w: w, name: name, version: version, random: rand.New(rand.NewPCG(seed, 1))}
	ctx, cancel := context.WithCancel(context.Background())
	w.stand(name, version, version)
	stopAnswers := w.answersIf(name, 0, func() bool { return !c.asleep() })
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			c.term(ctx)
			c.sleep(ctx, componentPeriod)
		}
	}()
	c.stop = sync.OnceFunc(func() {
		cancel()
		stopAnswers()
		<-done
	})
	return c
}

func (c *component) asleep() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Now().Before(c.paused)
}

// sleep waits for duration, and then until the component is not suspended.
func (c *component) sleep(ctx context.Context, duration time.Duration) {
	duration += time.Duration(c.random.Int64N(int64(duration / 5)))
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(duration):
		}
		c.mu.Lock()
		duration = time.Until(c.paused)
		c.mu.Unlock()
		if duration <= 0 {
			return
		}
	}
}

// term waits until the component is elected, and leads until it has failed to renew for too long. Only the controller decides that a
// Lease has run out; a component never takes one by itself.
func (c *component) term(ctx context.Context) {
	var last time.Time // start of the last successful renewal
	for ctx.Err() == nil {
		now := time.Now()
		if l := c.w.lease(); l != nil && ptr.Deref(l.Spec.HolderIdentity, "") == c.name && ptr.Deref(l.Spec.PreferredHolder, "") == "" {
			l.Spec.RenewTime = &metav1.MicroTime{Time: now}
			l.Spec.LeaseDurationSeconds = ptr.To(int32(componentLease / time.Second))
			if c.w.Do(fsm.OpUpdate, l) == nil {
				c.believe(last, now)
				last = now
			}
		}
		if !last.IsZero() && time.Since(last) >= componentRenews {
			return
		}
		c.sleep(ctx, componentPeriod)
	}
}

// believe records that the component believes it leads after a renewal: in a new term, or in the present one.
func (c *component) believe(before, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := len(c.leading); n > 0 && !before.IsZero() && now.Sub(before) < componentRenews {
		c.leading[n-1].till = now.Add(componentRenews)
		return
	}
	c.leading = append(c.leading, term{c.name, now, now.Add(componentRenews)})
}

func (c *component) terms() []term {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.leading)
}

// TestOneHolderAtATimeAndTheRightOneInTheEnd starts, stops, suspends and upgrades components, while controllers come and go and some of
// their writes fail. Two components must never believe at the same time that they lead. When the changes end, the best live candidate
// must become the holder within a limit, and stay it.
func TestOneHolderAtATimeAndTheRightOneInTheEnd(t *testing.T) {
	seeds, err := strconv.Atoi(os.Getenv("LEASEHOLD_ELECTION_SEEDS"))
	if err != nil {
		seeds = 20
	}
	for seed := range uint64(seeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { history(t, seed) })
		})
	}
}

func history(t *testing.T, seed uint64) {
	random := rand.New(rand.NewPCG(seed, 0))
	w := newWorld(t)
	var living, all []*component
	start := func() {
		version := fmt.Sprintf("1.%d.0", random.IntN(4))
		c := w.startComponent(fmt.Sprintf("c%d", len(all)), version, seed<<32+uint64(len(all)))
		living, all = append(living, c), append(all, c)
	}
	var controllers []func()
	lead := func() { controllers = append(controllers, w.lead()) }
	resign := func() {
		for _, stop := range controllers {
			stop()
		}
		controllers = nil
	}
	start()
	lead()
	for range 60 {
		time.Sleep(time.Duration(random.Int64N(int64(4 * time.Second))))
		one := random.IntN(max(1, len(living)))
		switch what := random.IntN(10); {
		case what < 3 && len(living) < 5:
			start()
		case what == 3 && len(living) > 0: // killed: its LeaseCandidate stays
			living[one].stop()
			living = slices.Delete(living, one, one+1)
		case what == 4 && len(living) > 0: // regular end: its LeaseCandidate is deleted
			living[one].stop()
			w.withdrawIfThere(living[one].name)
			living = slices.Delete(living, one, one+1)
		case what == 5 && len(living) > 0: // suspended without noticing
			living[one].mu.Lock()
			living[one].paused = time.Now().Add(time.Duration(random.Int64N(int64(20 * time.Second))))
			living[one].mu.Unlock()
		case what == 6: // the leader stops, and another follows after a while
			resign()
			time.Sleep(time.Duration(random.Int64N(int64(3 * time.Second))))
			lead()
		case what == 7: // two leaders, since the old one has not noticed the new one yet
			lead()
		case what == 8:
			w.mu.Lock()
			w.broken = errBroken
			w.mu.Unlock()
			time.Sleep(time.Duration(random.Int64N(int64(3 * time.Second))))
			w.mu.Lock()
			w.broken = nil
			w.mu.Unlock()
		}
	}
	if len(living) == 0 {
		start()
	}
	resign()
	lead()
	defer resign()
	defer func() {
		for _, c := range living {
			c.stop()
		}
	}()
	time.Sleep(20 * time.Second) // longer than any suspension

	right := slices.MinFunc(living, func(a, b *component) int {
		return compare(w.contender(a.name), w.contender(b.name))
	})
	w.within(componentLease+3*AckTimeout+componentLease, "the best holds: "+right.name, func() bool { return w.holder() == right.name && w.preferred() == "" })
	w.passes(time.Minute, "the best goes on", func() bool { return w.holder() == right.name })

	var terms []term
	for _, c := range all {
		terms = append(terms, c.terms()...)
	}
	slices.SortFunc(terms, func(a, b term) int { return a.from.Compare(b.from) })
	require.NotEmpty(t, terms)
	for i := 1; i < len(terms); i++ {
		assert.False(t, terms[i].from.Before(terms[i-1].till) && terms[i].name != terms[i-1].name, "two lead: %v and %v", terms[i-1], terms[i])
	}
}

// contender returns a candidate as an election reads it.
func (w *world) contender(name string) *contender {
	o := w.candidate(name)
	require.NotNil(w.t, o, name)
	return newContender(w.State().Get(controllertest.Key(o)), o)
}

func (w *world) withdrawIfThere(name string) {
	if o := w.candidate(name); o != nil {
		_ = w.Do(fsm.OpDelete, o)
	}
}
