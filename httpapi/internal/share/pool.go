package share

import (
	"container/heap"
	"context"
	"errors"
	"runtime"
	"sync"
	"time"
)

// ErrRefused means that the user's turn did not come in time, or that too many wait.
var ErrRefused = errors.New("too many requests, please try again later")

// Config configures a Pool.
type Config struct {
	// Name names the Pool in the log and in the metric.
	Name string
	// Capacity bounds the sum of the held weights. A larger weight counts as Capacity.
	Capacity int64
	// Reserve is added to Capacity for users who hold nothing or at most half of it, so that they need not wait for long work of another user.
	Reserve int64
	// MaxWaiting bounds the claims that wait with a deadline. Beyond it, the user with the most of them loses its newest. 0 is no bound.
	MaxWaiting int
	// ReclaimAfter is how long a claim waits before idle tickets of another user are taken back for it. 0 is never.
	ReclaimAfter time.Duration
	// Seats means that holders compute. Take then lets other goroutines run first: they would otherwise find the seat free again, and queue
	// in Go's scheduler, which knows no users.
	Seats bool
}

// Claim asks for a part of a Pool.
type Claim struct {
	User   string
	Weight int64
	// Until ends the wait. A claim without it is never refused.
	Until time.Time
	// Alone refuses the claim at once if another one of the user waits.
	Alone bool
}

// Pool is a weighted semaphore that is fair among users.
type Pool struct {
	config Config
	report *Report

	mu         sync.Mutex // guards what follows, the accounts and their tickets
	held       int64
	accounts   map[string]*account
	spare      []*account
	queue      queue
	waiting    int     // tickets in the accounts' wishes
	impatient  int     // those of them with a deadline
	clock      float64 // the highest used of an account when it was served
	turns      uint64
	reclaiming bool // a timer will call reclaim
}

// maxSpare bounds the accounts that are kept for the next user.
const maxSpare = 1024

// NewPool returns an empty Pool that tells report whom it holds back.
func NewPool(config Config, report *Report) *Pool {
	report.refusals.WithLabelValues(config.Name)
	return &Pool{config: config, report: report, accounts: make(map[string]*account)}
}

// Held returns the sum of the held weights, and how many claims wait.
func (p *Pool) Held() (weight int64, waiting int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.held, p.waiting
}

// Try is Take for a claim that can be granted at once and passes nobody. It returns false for any other.
func (p *Pool) Try(t *Ticket, claim Claim) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.grantAtOnce(t, claim) {
		return true
	}
	p.settle(t.account)
	return false
}

// Take makes t, which must hold nothing, hold a part. It returns ErrRefused if the claim's time is over or ctx ends before that.
func (p *Pool) Take(ctx context.Context, t *Ticket, claim Claim) error {
	p.mu.Lock()
	if p.grantAtOnce(t, claim) {
		p.mu.Unlock()
		if p.config.Seats {
			runtime.Gosched()
		}
		return nil
	}
	queued := p.enqueue(t, claim)
	p.mu.Unlock()
	if queued && p.await(ctx, t, claim.Until) {
		t.pool = p
		return nil
	}
	if ctx.Err() == nil {
		p.report.heldBack(p.config.Name, claim.User)
	}
	return ErrRefused
}

func (p *Pool) grantAtOnce(t *Ticket, claim Claim) bool {
	t.account, t.weight, t.since = p.accountOf(claim.User), min(claim.Weight, p.config.Capacity), time.Time{}
	if p.waiting > 0 || !p.fits(t) {
		return false
	}
	p.grant(t)
	t.pool = p
	return true
}

func (p *Pool) accountOf(user string) *account {
	a := p.accounts[user]
	if a != nil {
		return a
	}
	if last := len(p.spare) - 1; last >= 0 {
		a, p.spare = p.spare[last], p.spare[:last]
	} else {
		a = new(account)
	}
	*a = account{user: user}
	p.accounts[user] = a
	return a
}

func (p *Pool) fits(t *Ticket) bool {
	room := p.config.Capacity - p.held
	modest := t.account.held == 0 || t.account.held+t.weight <= p.config.Reserve/2
	return t.weight <= room || modest && t.weight <= room+p.config.Reserve
}

func (p *Pool) grant(t *Ticket) {
	a := t.account
	a.holds.add(t)
	a.held += t.weight
	p.held += t.weight
	t.rank = a.holds.count
	t.state.Store(busy)
}

// enqueue makes t wait, or returns false if it may not.
func (p *Pool) enqueue(t *Ticket, claim Claim) bool {
	a := t.account
	full := p.config.MaxWaiting > 0 && p.impatient >= p.config.MaxWaiting && !claim.Until.IsZero()
	if claim.Alone && a.impatient > 0 || full && !p.pushOutFor(a) {
		p.settle(a)
		return false
	}
	if t.woken == nil {
		t.woken = make(chan bool, 1)
	}
	t.since, t.patient = time.Now(), claim.Until.IsZero()
	t.state.Store(waiting)
	p.count(t, 1)
	if a.wishes.add(t); a.wishes.count == 1 {
		p.turns++
		a.used, a.turn = max(a.used, p.clock), p.turns
		heap.Push(&p.queue, a)
	}
	p.serve()
	p.reclaimLater()
	return true
}

// pushOutFor refuses the newest claim of the user with the most, if that user has more than a would have.
func (p *Pool) pushOutFor(a *account) bool {
	longest := a
	for _, other := range p.queue {
		if other.impatient > longest.impatient {
			longest = other
		}
	}
	if longest.impatient <= a.impatient+1 {
		return false
	}
	t := longest.wishes.last
	for t.patient {
		t = t.prev
	}
	p.dequeue(t)
	t.state.Store(free)
	t.woken <- false
	return true
}

func (p *Pool) dequeue(t *Ticket) {
	a := t.account
	p.count(t, -1)
	if a.wishes.remove(t); a.wishes.count == 0 {
		heap.Remove(&p.queue, a.index)
	}
}

// count records that t begins (1) or ends (-1) to wait.
func (p *Pool) count(t *Ticket, change int) {
	p.waiting += change
	if !t.patient {
		p.impatient += change
		t.account.impatient += change
	}
}

// await tells whether t was granted before its wait ended.
func (p *Pool) await(ctx context.Context, t *Ticket, until time.Time) bool {
	var late <-chan time.Time
	if !until.IsZero() {
		timer := time.NewTimer(time.Until(until))
		defer timer.Stop()
		late = timer.C
	}
	select {
	case granted := <-t.woken:
		return granted
	case <-late:
	case <-ctx.Done():
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if t.state.Load() != waiting {
		return <-t.woken
	}
	p.dequeue(t)
	t.state.Store(free)
	p.settle(t.account)
	p.serve()
	return false
}

// serve grants waiting claims in fair order. None passes one that does not fit, which could otherwise wait for ever.
func (p *Pool) serve() {
	for len(p.queue) > 0 && p.fits(p.queue[0].wishes.first) {
		a := p.queue[0]
		t := a.wishes.first
		p.dequeue(t)
		p.grant(t)
		p.turns++
		p.clock, a.turn, t.since = max(p.clock, a.used), p.turns, time.Now()
		p.settle(a)
		t.woken <- true
	}
}

func (p *Pool) release(t *Ticket) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if t.Held() {
		t.state.Store(free)
		p.takeBack(t)
	}
}

// takeBack frees the part of a ticket whose state has just become free.
func (p *Pool) takeBack(t *Ticket) {
	a := t.account
	a.holds.remove(t)
	a.held -= t.weight
	p.held -= t.weight
	if !t.since.IsZero() {
		a.used += float64(t.weight) * time.Since(t.since).Seconds()
	}
	p.settle(a)
	p.serve()
}

// settle moves a changed account to its place in the queue, or forgets it if it is empty.
func (p *Pool) settle(a *account) {
	switch {
	case a.wishes.count > 0:
		heap.Fix(&p.queue, a.index)
	case a.holds.count == 0:
		delete(p.accounts, a.user)
		if len(p.spare) < maxSpare {
			p.spare = append(p.spare, a)
		}
	}
}
