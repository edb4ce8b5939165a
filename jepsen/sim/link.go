package sim

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/jepsen/nemesis"
)

// link is the path of packets from one machine to another.
type link struct {
	base time.Duration // how long a packet takes without faults
	rate atomic.Int64  // bytes a second of each connection; 0 is unlimited

	mu        sync.Mutex // guards what follows; never held while waiting
	rand      *rand.Rand
	condition nemesis.Condition
	frozen    int           // number of its ends that are paused
	healed    time.Time     // when it last stopped being blocked
	resent    time.Time     // packets sent before healed arrive no sooner
	changed   chan struct{} // closed at each change
}

func newLink(base time.Duration, seed uint64) *link {
	return &link{base: base, rand: rand.New(rand.NewPCG(seed, 1)), changed: make(chan struct{})}
}

func (l *link) set(c nemesis.Condition) { l.change(func() { l.condition = c }) }

// freeze pauses one end of the link if by is 1, and resumes it if by is -1.
func (l *link) freeze(by int) { l.change(func() { l.frozen += by }) }

// maxResend bounds how long TCP takes to notice that a link works again.
const maxResend = time.Second

func (l *link) change(apply func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	before := l.blocked()
	apply()
	if before && !l.blocked() {
		l.healed = time.Now()
		l.resent = l.healed.Add(time.Duration(l.rand.Int64N(int64(maxResend))))
	}
	close(l.changed)
	l.changed = make(chan struct{})
}

// blocked reports whether nothing passes. The caller holds mu.
func (l *link) blocked() bool { return l.condition.Drop || l.frozen > 0 || l.condition.Loss >= 1 }

// stuck is blocked for callers that do not hold mu.
func (l *link) stuck() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.blocked()
}

// resets reports whether the link resets connections.
func (l *link) resets() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.condition.Reset
}

// resend is how long TCP waits before it sends a lost packet again for the first time.
const resend = 200 * time.Millisecond

// due returns when a packet that is sent now arrives, if the link is not blocked then.
func (l *link) due(now time.Time) time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	delay := l.base
	if l.base > 0 {
		delay += time.Duration(l.rand.Int64N(int64(l.base)))
	}
	delay += l.condition.Delay
	if j := l.condition.Jitter; j > 0 {
		delay += time.Duration(l.rand.Int64N(int64(2*j))) - j
	}
	for again := resend; l.condition.Loss > 0 && l.rand.Float64() < l.condition.Loss && again < 10*time.Second; again *= 2 {
		delay += again
	}
	return now.Add(max(delay, 0))
}

// arrives returns when a packet arrives that was sent and due at these times. The time is zero while the link is blocked, and
// valid until changed is closed.
func (l *link) arrives(sent, due time.Time) (at time.Time, changed <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.blocked() {
		return time.Time{}, l.changed
	}
	if sent.Before(l.healed) && due.Before(l.resent) {
		due = l.resent
	}
	return due, l.changed
}

// pass waits until one packet has passed, or returns the context's error.
func (l *link) pass(ctx context.Context) error {
	sent := time.Now()
	due := l.due(sent)
	for {
		at, changed := l.arrives(sent, due)
		if !at.IsZero() && time.Until(at) <= 0 {
			return ctx.Err()
		}
		select {
		case <-timerAt(at):
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// timerAt returns a channel that fires at a time, or never if the time is zero.
func timerAt(at time.Time) <-chan time.Time {
	if at.IsZero() {
		return nil
	}
	return time.After(time.Until(at))
}
