package serve

import (
	"container/list"
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/cluster"
)

const (
	// A turn covers about a quarter of the work for a new connection. The rest of the handshake, the verification of the client's
	// certificate and the first requests follow it, so a turn rests before the next handshake gets it.
	restFactor = 3
	minRest    = 2 * time.Millisecond // shorter ones add up, because timers are not exact
	maxRest    = 50 * time.Millisecond

	// shortQueue is how long the oldest handshake may have waited and still get every other turn. It outlasts an election.
	shortQueue = greetWithin / 2

	// handshakeSlice is how long a turn is used between two read barriers.
	handshakeSlice = 25 * time.Millisecond
	// barrierWithin bounds that barrier, so that a health check's handshake meets its timeout on a node without a quorum.
	barrierWithin = 3 * cluster.DefaultElectionTimeout / 4
)

// turns decides when the TLS handshakes on all ports of a node are computed.
//
// The newest goes first, so that a health check or a holder that retries does not wait behind a whole fleet. The oldest gets every other
// turn: the proxy cuts electors before a fleet, whose handshakes then keep the queue from emptying. In a long queue it gets none, because
// its client is about to give up.
//
// While handshakes queue, they alternate with read barriers. A barrier is slow whenever Raft is short of CPU time, on whichever node, so
// new connections get only the time that Raft and the established clients leave.
type turns struct {
	barrier atomic.Pointer[func(context.Context) error] // nil until the node is open

	mu      sync.Mutex    // guards what follows
	free    []*turn       // not empty only while none is waiting
	waiting list.List     // of waiter, oldest first
	oldest  bool          // the oldest handshake has had the last turn
	fastest time.Duration // of the successful barriers in this term, so the network's share of one; 0 before the first
}

// turn is the right to compute one handshake at a time. Only its holder uses the fields.
type turn struct {
	granted time.Time
	owed    time.Duration // rest that has not been taken yet
	used    time.Duration // since the last barrier, with the rests
}

// waiter is a handshake without a turn.
type waiter struct {
	since   time.Time
	granted chan *turn // capacity 1
}

// newTurns returns one turn for every two CPUs, but at least one.
func newTurns(cpus int) *turns {
	t := new(turns)
	for range max(1, cpus/2) {
		t.free = append(t.free, new(turn))
	}
	return t
}

// yieldTo sets the read barrier.
func (t *turns) yieldTo(barrier func(context.Context) error) { t.barrier.Store(&barrier) }

// remeasure forgets how long a barrier takes at best. A new leader may be farther away.
func (t *turns) remeasure() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.fastest = 0
}

// take waits for a turn, until greetWithin has passed or closed is closed.
func (t *turns) take(closed <-chan struct{}) (*turn, error) {
	granted := make(chan *turn, 1)
	t.mu.Lock()
	place := t.waiting.PushBack(waiter{time.Now(), granted})
	t.grant()
	t.mu.Unlock()

	late, err := time.NewTimer(greetWithin), errCrowded
	defer late.Stop()
	select {
	case own := <-granted:
		return own, nil
	case <-late.C:
	case <-closed:
		err = net.ErrClosed
	}
	t.mu.Lock()
	t.waiting.Remove(place)
	t.mu.Unlock()
	if len(granted) > 0 {
		t.pass(<-granted)
	}
	return nil, err
}

// release ends a turn. The time of the turn includes any wait for a CPU, so a busy machine rests longer.
func (t *turns) release(own *turn) {
	held := time.Since(own.granted)
	own.used += (1 + restFactor) * held
	if own.owed += restFactor * held; own.owed < minRest {
		t.pass(own)
		return
	}
	time.AfterFunc(min(own.owed, maxRest), func() {
		own.owed = 0
		t.yield(own)
		t.pass(own)
	})
}

// yield waits for a read barrier if the turn has used its slice and is wanted, and then for as long as the barrier was delayed. Between
// distant nodes a slice lasts as long as a barrier does at best.
func (t *turns) yield(own *turn) {
	t.mu.Lock()
	due := t.waiting.Len() > 0 && own.used >= max(handshakeSlice, t.fastest)
	t.mu.Unlock()
	barrier := t.barrier.Load()
	if !due || barrier == nil {
		return
	}
	own.used = 0
	ctx, cancel := context.WithTimeout(context.Background(), barrierWithin)
	defer cancel()
	began := time.Now()
	if (*barrier)(ctx) != nil {
		return
	}
	took := time.Since(began)
	t.mu.Lock()
	if t.fastest == 0 || took < t.fastest {
		t.fastest = took
	}
	delay := took - t.fastest
	t.mu.Unlock()
	time.Sleep(min(delay, barrierWithin-took))
}

func (t *turns) pass(own *turn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.free = append(t.free, own)
	t.grant()
}

// grant gives a free turn to a waiting handshake. The caller holds t.mu.
func (t *turns) grant() {
	if last := len(t.free) - 1; last >= 0 && t.waiting.Len() > 0 {
		own := t.free[last]
		t.free, own.granted = t.free[:last], time.Now()
		next := t.waiting.Front()
		if t.oldest = !t.oldest && time.Since(next.Value.(waiter).since) <= shortQueue; !t.oldest {
			next = t.waiting.Back()
		}
		t.waiting.Remove(next).(waiter).granted <- own
	}
}
