package sim

import (
	"context"
	"math/rand/v2"
	"time"
)

// site is a place in a node where a fault can strike: before or after a call of a store, the machine or the transport, or at
// a message of the Raft library. The seed and the site's name decide what happens there. No site gets special treatment.
type site struct {
	slow, lossy float64 // probabilities
	longest     time.Duration
	fault       fault // "" for none
	visits      int
}

// visit counts a visit of a site, and returns the site.
func (t *trial) visit(when, name string) site {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.sites[[2]string{when, name}]
	if s == nil {
		s = new(site)
		r := t.plan.randFor(when + name)
		if r.Float64() < t.plan.Slow {
			s.slow, s.longest = pick(r, 0.02, 0.1, 0.5), spread(r.Float64(), 5*ms, 3*time.Second)
		}
		if r.Float64() < t.plan.Lossy {
			s.lossy = pick(r, 0.02, 0.1, 0.4)
		}
		if r.Float64() < t.plan.Disruptive {
			s.fault = pick(r, siteFaults...)
		}
		t.sites[[2]string{when, name}] = s
	}
	s.visits++
	return *s
}

// pass passes a site, where the caller may be delayed and its process may die. If a message is at stake, lost says that it
// goes astray. Faults become rarer with a site's visits, so that busy sites do not drown rare ones.
//
// No other goroutine may need a mutex that the caller holds: simulated time stands still while one waits for a mutex.
func (n *trialNode) pass(when, name string) (lost bool) {
	round := n.trial.round.Load()
	if round == nil || n.dead() {
		return false
	}
	s := n.trial.visit(when, name)
	if s.fault != "" && rand.N(s.visits+4) == 0 {
		n.note("site:", when, name)
		n.trial.cause(*round, s.fault, n)
	}
	if s.slow > 0 && rand.Float64() < s.slow+1/float64(s.visits+1) {
		delay := spread(rand.Float64(), s.longest/30, s.longest)
		n.note("delay:", when, name, delay)
		n.trial.count("faults.delay")
		n.wait(*round, delay)
	}
	if left := time.Until(time.Unix(0, n.pausedUntil.Load())); left > 0 {
		n.wait(*round, left)
		sleep(n.ctx, rand.N(10*ms)) // the goroutines of a paused process wake in any order
	}
	return rand.Float64() < s.lossy
}

// around passes the site before a call, and returns the function that passes the one after it.
func (n *trialNode) around(name string) (after func()) {
	n.pass("before", name)
	return func() { n.pass("after", name) }
}

func (n *trialNode) wait(round context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-round.Done():
	case <-n.ctx.Done():
	}
}
