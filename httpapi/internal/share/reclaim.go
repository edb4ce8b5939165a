package share

import "time"

// reclaimLater keeps a timer running while claims wait.
func (p *Pool) reclaimLater() {
	if p.config.ReclaimAfter > 0 && p.waiting > 0 && !p.reclaiming {
		p.reclaiming = true
		time.AfterFunc(p.config.ReclaimAfter, p.reclaim)
	}
}

// reclaim takes idle tickets from the user who holds most, oldest first, for claims that have waited long enough. That user must hold
// more than the other one will, so two users never take from each other in turn.
func (p *Pool) reclaim() {
	p.mu.Lock()
	var user string
	taken := 0
	if rich := p.richestIdle(); rich != nil {
		user = rich.user
		for t := rich.holds.first; t != nil && len(p.queue) > 0; {
			next, poor := t.next, p.queue[0]
			wish := poor.wishes.first
			if poor == rich || time.Since(wish.since) < p.config.ReclaimAfter {
				break
			}
			if rich.held > poor.held+wish.weight && t.state.CompareAndSwap(idle, free) {
				t.holder.Abort()
				p.takeBack(t)
				taken++
			}
			t = next
		}
	}
	p.reclaiming = false
	p.reclaimLater()
	p.mu.Unlock()
	for range taken {
		p.report.heldBack(p.config.Name, user)
	}
}

// richestIdle returns the account that holds most among those with an idle ticket, nil if there is none.
func (p *Pool) richestIdle() (rich *account) {
	for _, a := range p.accounts {
		if rich != nil && a.held <= rich.held {
			continue
		}
		for t := a.holds.first; t != nil; t = t.next {
			if t.state.Load() == idle {
				rich = a
				break
			}
		}
	}
	return rich
}
