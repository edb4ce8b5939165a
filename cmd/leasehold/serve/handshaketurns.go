package serve

import (
	"container/list"
	"context"
	"net"
	"net/netip"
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

	// manyWaiting is the number of queued handshakes at which a source must share its turns. Duplicate dials stay below it.
	manyWaiting = 16
	// fewerBy is how much smaller another source with many must be to get those turns, so that a fleet's proxies get none from each other.
	fewerBy = 8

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
// A source that connects faster than the node can respond would starve any handshake that is not served before the next one arrives. So
// while the newest is one of many from its source, every second turn of the newest goes to the source with the fewest.
//
// While handshakes queue, they alternate with read barriers. A barrier is slow whenever Raft is short of CPU time, on whichever node, so
// new connections get only the time that Raft and the established clients leave.
type turns struct {
	barrier atomic.Pointer[func(context.Context) error] // nil until the node is open

	mu      sync.Mutex            // guards what follows
	free    []*turn               // not empty only while none is waiting
	waiting list.List             // of *waiter, oldest first
	sources map[source]*list.List // the same waiters by source; no list is empty
	oldest  bool                  // the oldest handshake has had the last turn
	shared  bool                  // the newest has given its last turn to another source
	fastest time.Duration         // of the successful barriers in this term, so the network's share of one; 0 before the first
}

// turn is the right to compute one handshake at a time. Only its holder uses the fields.
type turn struct {
	granted time.Time
	owed    time.Duration // rest that has not been taken yet
	used    time.Duration // since the last barrier, with the rests
}

// source is what tells programs apart before a handshake. Those behind one proxy share an address, but the size of a hello depends on the
// TLS library and its settings, such as the HTTP versions.
type source struct {
	address netip.Addr
	hello   int // bytes of the first TLS record
}

// waiter is a handshake without a turn.
type waiter struct {
	source          source
	since           time.Time
	granted         chan *turn // capacity 1
	inAll, inSource *list.Element
}

// newTurns returns one turn for every two CPUs, but at least one.
func newTurns(cpus int) *turns {
	t := &turns{sources: make(map[source]*list.List)}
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
func (t *turns) take(from source, closed <-chan struct{}) (*turn, error) {
	w := &waiter{source: from, since: time.Now(), granted: make(chan *turn, 1)}
	t.mu.Lock()
	t.add(w)
	t.grant()
	t.mu.Unlock()

	late, err := time.NewTimer(greetWithin), errCrowded
	defer late.Stop()
	select {
	case own := <-w.granted:
		return own, nil
	case <-late.C:
	case <-closed:
		err = net.ErrClosed
	}
	t.mu.Lock()
	granted := len(w.granted) > 0
	if !granted {
		t.remove(w)
	}
	t.mu.Unlock()
	if granted {
		t.pass(<-w.granted)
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
		w := t.next()
		t.remove(w)
		t.free, own.granted = t.free[:last], time.Now()
		w.granted <- own
	}
}

// next chooses among the waiters, of which there is at least one. The caller holds t.mu.
func (t *turns) next() *waiter {
	oldest := t.waiting.Front().Value.(*waiter)
	if t.oldest = !t.oldest && time.Since(oldest.since) <= shortQueue; t.oldest {
		return oldest
	}
	chosen := t.sources[newestOf(&t.waiting).source]
	if t.shared = !t.shared && chosen.Len() >= manyWaiting; t.shared {
		few := max(manyWaiting, chosen.Len()/fewerBy)
		for _, other := range t.sources {
			if other.Len() >= few {
				continue
			}
			if other.Len() < chosen.Len() || other.Len() == chosen.Len() && newestOf(other).since.After(newestOf(chosen).since) {
				chosen = other
			}
		}
	}
	return newestOf(chosen)
}

func newestOf(waiters *list.List) *waiter { return waiters.Back().Value.(*waiter) }

// add puts a waiter into the queue. The caller holds t.mu.
func (t *turns) add(w *waiter) {
	if t.sources[w.source] == nil {
		t.sources[w.source] = list.New()
	}
	w.inAll, w.inSource = t.waiting.PushBack(w), t.sources[w.source].PushBack(w)
}

// remove takes a waiter out of the queue. The caller holds t.mu.
func (t *turns) remove(w *waiter) {
	t.waiting.Remove(w.inAll)
	same := t.sources[w.source]
	if same.Remove(w.inSource); same.Len() == 0 {
		delete(t.sources, w.source)
	}
}
