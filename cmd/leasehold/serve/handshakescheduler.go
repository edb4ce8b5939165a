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
	// A slot is held for only about a quarter of the work for a new connection: the rest of the handshake, client certificate verification and the
	// first requests come later. To allow for that work, a released slot stays idle for cooldownFactor times as long as it was held.
	cooldownFactor = 3
	minCooldown    = 2 * time.Millisecond // shorter cooldowns are accumulated, because timers are imprecise
	maxCooldown    = 50 * time.Millisecond

	// maxFIFOWait is the longest wait after which the oldest handshake still gets every second slot. It is longer than a Raft election.
	maxFIFOWait = handshakeQueueTimeout / 2

	// busySourceWaiters is how many queued handshakes make a source busy. One client's parallel dials stay below this number.
	busySourceWaiters = 16
	// A busy source yields slots to another busy source only if its own queue is over smallSourceRatio times as long, so that proxies with
	// similar loads do not take slots from each other.
	smallSourceRatio = 8

	// barrierInterval is the minimum time for which a slot is used, including cooldowns, between two read barriers.
	barrierInterval = 25 * time.Millisecond
	// barrierTimeout bounds the wait for a read barrier, so that a health check's handshake does not time out on a node without a quorum.
	barrierTimeout = 3 * cluster.DefaultElectionTimeout / 4
)

// handshakeScheduler hands out a fixed number of slots to the TLS handshakes of the API port and the etcd port.
//
// The queue is mostly LIFO, so that a health check or a retrying Lease holder does not wait behind thousands of reconnecting clients. Every second
// slot goes to the oldest handshake, because after a node failure the proxy reconnects leader election clients first, and later arrivals would
// starve them. Once the oldest handshake has waited longer than maxFIFOWait, it loses this share: its client is about to time out.
//
// With LIFO, a source that connects faster than the node completes handshakes would starve all other sources. So while the newest handshake
// is from a busy source (see busySourceWaiters), every second LIFO slot goes to the source with the fewest queued handshakes.
//
// While handshakes are queued, each slot periodically waits for a Raft read barrier. A barrier is slow whenever Raft is short of CPU time
// on any node, so new connections get only the CPU time that Raft and established clients do not need.
type handshakeScheduler struct {
	barrier atomic.Pointer[func(context.Context) error] // nil until the node is open

	mu                sync.Mutex                     // guards the fields below
	free              []*handshakeSlot               // empty whenever a handshake is waiting
	waiting           list.List                      // *handshakeWaiter values, oldest first
	waitingBySource   map[handshakeSource]*list.List // the entries of waiting, grouped by source; empty lists are deleted
	choseOldest       bool                           // the previous slot went to the oldest handshake
	choseSmallSource  bool                           // the previous LIFO slot was offered to the source with the fewest waiters
	minBarrierLatency time.Duration                  // fastest read barrier in this Raft term, an estimate of network latency; 0 if none yet
}

// handshakeSlot permits one handshake at a time to use the CPU. Only the slot's current holder accesses its fields.
type handshakeSlot struct {
	grantedAt        time.Time
	pendingCooldown  time.Duration // accumulated idle time that the slot has yet to wait
	usedSinceBarrier time.Duration // time held plus cooldowns since the slot's last read barrier
}

// handshakeSource distinguishes client programs before they have authenticated. Clients behind one proxy share an address, but the size of
// the ClientHello depends on the TLS library and its settings, such as the offered HTTP versions.
type handshakeSource struct {
	address   netip.Addr
	helloSize int // bytes of the first TLS record
}

// handshakeWaiter is a queued handshake that is waiting for a slot.
type handshakeWaiter struct {
	source                      handshakeSource
	queuedAt                    time.Time
	granted                     chan *handshakeSlot // capacity 1
	queueElement, sourceElement *list.Element
}

// newHandshakeScheduler returns a scheduler with one slot for every two CPUs, and at least one slot.
func newHandshakeScheduler(cpus int) *handshakeScheduler {
	s := &handshakeScheduler{waitingBySource: make(map[handshakeSource]*list.List)}
	for range max(1, cpus/2) {
		s.free = append(s.free, new(handshakeSlot))
	}
	return s
}

func (s *handshakeScheduler) setReadBarrier(barrier func(context.Context) error) {
	s.barrier.Store(&barrier)
}

// resetBarrierLatency discards the latency baseline when a new Raft term starts, because the new leader may be farther away.
func (s *handshakeScheduler) resetBarrierLatency() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.minBarrierLatency = 0
}

// acquire waits for a slot. It fails after handshakeQueueTimeout, or when closed signals that the connection was closed.
func (s *handshakeScheduler) acquire(from handshakeSource, closed <-chan struct{}) (*handshakeSlot, error) {
	w := &handshakeWaiter{source: from, queuedAt: time.Now(), granted: make(chan *handshakeSlot, 1)}
	s.mu.Lock()
	s.add(w)
	s.grant()
	s.mu.Unlock()

	timeout, err := time.NewTimer(handshakeQueueTimeout), errHandshakeQueueTimeout
	defer timeout.Stop()
	select {
	case slot := <-w.granted:
		return slot, nil
	case <-timeout.C:
	case <-closed:
		err = net.ErrClosed
	}
	s.mu.Lock()
	granted := len(w.granted) > 0
	if !granted {
		s.remove(w)
	}
	s.mu.Unlock()
	if granted {
		s.returnSlot(<-w.granted)
	}
	return nil, err
}

// release frees a slot after its cooldown. The time held includes any wait for a CPU, so cooldowns are longer on a busy machine.
func (s *handshakeScheduler) release(slot *handshakeSlot) {
	held := time.Since(slot.grantedAt)
	slot.usedSinceBarrier += (1 + cooldownFactor) * held
	if slot.pendingCooldown += cooldownFactor * held; slot.pendingCooldown < minCooldown {
		s.returnSlot(slot)
		return
	}
	time.AfterFunc(min(slot.pendingCooldown, maxCooldown), func() {
		slot.pendingCooldown = 0
		s.yieldToRaft(slot)
		s.returnSlot(slot)
	})
}

// yieldToRaft waits for a read barrier if handshakes are queued and the slot has been used for barrierInterval, or for minBarrierLatency if
// that is longer (distant nodes). It then sleeps for as long as the barrier exceeded minBarrierLatency, to leave CPU time to Raft.
func (s *handshakeScheduler) yieldToRaft(slot *handshakeSlot) {
	s.mu.Lock()
	due := s.waiting.Len() > 0 && slot.usedSinceBarrier >= max(barrierInterval, s.minBarrierLatency)
	s.mu.Unlock()
	barrier := s.barrier.Load()
	if !due || barrier == nil {
		return
	}
	slot.usedSinceBarrier = 0
	ctx, cancel := context.WithTimeout(context.Background(), barrierTimeout)
	defer cancel()
	start := time.Now()
	if (*barrier)(ctx) != nil {
		return
	}
	latency := time.Since(start)
	s.mu.Lock()
	if s.minBarrierLatency == 0 || latency < s.minBarrierLatency {
		s.minBarrierLatency = latency
	}
	delay := latency - s.minBarrierLatency
	s.mu.Unlock()
	time.Sleep(min(delay, barrierTimeout-latency))
}

func (s *handshakeScheduler) returnSlot(slot *handshakeSlot) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.free = append(s.free, slot)
	s.grant()
}

// grant gives a free slot, if there is one, to the next waiting handshake. The caller must hold s.mu.
func (s *handshakeScheduler) grant() {
	if last := len(s.free) - 1; last >= 0 && s.waiting.Len() > 0 {
		slot := s.free[last]
		w := s.next()
		s.remove(w)
		s.free, slot.grantedAt = s.free[:last], time.Now()
		w.granted <- slot
	}
}

// next returns the waiter that gets the next slot (see handshakeScheduler). The queue must not be empty, and the caller must hold s.mu.
func (s *handshakeScheduler) next() *handshakeWaiter {
	oldest := s.waiting.Front().Value.(*handshakeWaiter)
	if s.choseOldest = !s.choseOldest && time.Since(oldest.queuedAt) <= maxFIFOWait; s.choseOldest {
		return oldest
	}
	chosen := s.waitingBySource[newestOf(&s.waiting).source]
	if s.choseSmallSource = !s.choseSmallSource && chosen.Len() >= busySourceWaiters; s.choseSmallSource {
		smallLimit := max(busySourceWaiters, chosen.Len()/smallSourceRatio)
		for _, other := range s.waitingBySource {
			if other.Len() >= smallLimit {
				continue
			}
			if other.Len() < chosen.Len() || other.Len() == chosen.Len() && newestOf(other).queuedAt.After(newestOf(chosen).queuedAt) {
				chosen = other
			}
		}
	}
	return newestOf(chosen)
}

func newestOf(waiters *list.List) *handshakeWaiter { return waiters.Back().Value.(*handshakeWaiter) }

// add appends a waiter to the queue. The caller must hold s.mu.
func (s *handshakeScheduler) add(w *handshakeWaiter) {
	if s.waitingBySource[w.source] == nil {
		s.waitingBySource[w.source] = list.New()
	}
	w.queueElement, w.sourceElement = s.waiting.PushBack(w), s.waitingBySource[w.source].PushBack(w)
}

// remove deletes a waiter from the queue. The caller must hold s.mu.
func (s *handshakeScheduler) remove(w *handshakeWaiter) {
	s.waiting.Remove(w.queueElement)
	sourceQueue := s.waitingBySource[w.source]
	if sourceQueue.Remove(w.sourceElement); sourceQueue.Len() == 0 {
		delete(s.waitingBySource, w.source)
	}
}
