package share

import (
	"sync/atomic"
	"time"
)

// Ticket is one part of a Pool. The zero value holds nothing. A Ticket can be used again after Release, but only with the same Pool. Its
// methods belong to one goroutine.
type Ticket struct {
	pool  *Pool // from Take to Release
	state atomic.Int32
	timer *time.Timer // of ReleaseAfter

	// holder is written while the state is busy, and read by the Pool once it has changed the state from idle to free.
	holder Holder

	// The Pool's mutex guards what follows.
	account    *account
	prev, next *Ticket
	weight     int64
	rank       int       // how many tickets the user held with this one
	patient    bool      // its claim has no deadline
	since      time.Time // when it began to wait, then when the wait ended; zero if it did not wait
	woken      chan bool // gets one value when the Pool ends the wait: whether the claim was granted
}

// States of a Ticket.
const (
	free int32 = iota
	waiting
	busy
	idle // held, but the Pool may take it back
)

// Holder is what a Ticket was taken for.
type Holder interface {
	// Abort makes the holder stop waiting for its client. It is called from another goroutine, never after Release, and must not block.
	Abort()
}

// Held tells whether the Ticket holds its part.
func (t *Ticket) Held() bool { return t.state.Load() >= busy }

// Weight returns the size of the part, 0 if it is not held.
func (t *Ticket) Weight() int64 {
	if !t.Held() {
		return 0
	}
	return t.weight
}

// Rank returns how many tickets of the Pool its user held when this one was granted, this one included. At any time, at most n held tickets
// of a user have a rank of n or less.
func (t *Ticket) Rank() int { return t.rank }

// Idle says that the holder now waits for its client. The Pool may then take the part back and abort the holder.
func (t *Ticket) Idle(holder Holder) {
	if t.state.Load() == busy {
		t.holder = holder
		t.state.CompareAndSwap(busy, idle)
	}
}

// Busy ends Idle. It returns false if the Pool has taken the part back.
func (t *Ticket) Busy() bool { return t.pool == nil || t.state.CompareAndSwap(idle, busy) || t.Held() }

// Release gives the part back, if it is held.
func (t *Ticket) Release() {
	if t.pool == nil {
		return
	}
	if t.timer != nil {
		t.timer.Stop()
	}
	t.pool.release(t)
	t.pool = nil
}

// ReleaseAfter gives the part back after a time, unless Release comes first.
func (t *Ticket) ReleaseAfter(d time.Duration) {
	switch pool := t.pool; {
	case pool == nil:
	case t.timer == nil:
		t.timer = time.AfterFunc(d, func() { pool.release(t) })
	default:
		t.timer.Reset(d)
	}
}

// tickets is a list in order of arrival. container/list would allocate for each.
type tickets struct {
	first, last *Ticket
	count       int
}

func (l *tickets) add(t *Ticket) {
	t.prev, t.next = l.last, nil
	if l.last == nil {
		l.first = t
	} else {
		l.last.next = t
	}
	l.last = t
	l.count++
}

func (l *tickets) remove(t *Ticket) {
	if t.prev == nil {
		l.first = t.next
	} else {
		t.prev.next = t.next
	}
	if t.next == nil {
		l.last = t.prev
	} else {
		t.next.prev = t.prev
	}
	t.prev, t.next = nil, nil
	l.count--
}
