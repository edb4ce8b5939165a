package proxy

import (
	"context"
	"slices"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/printable"
)

// The proxy cannot read a 401 or a 403. It sees only that the connection ends early, as that of a single successful request does too.
const (
	// shortLife is the age below which a connection ends early. A Go server closes HTTP/2 up to 1 s after its last response.
	shortLife = 3 * time.Second
	// shortInARow is how many connections must end early before a node's low number of connections stops counting.
	shortInARow = 3
	// retryWithin is how long after an early end a connection from the same address may be a retry.
	retryWithin = 15 * time.Second

	maxRetries      = 64 // expected from one address
	maxRetrySources = 4096
)

// reputation is what suggests that a ready node rejects clients. The backend's lock guards all fields.
type reputation struct {
	avoid      string             // the node's httpapi.AvoidHeader
	endedEarly int                // connections, since one last reached shortLife
	retries    map[string]retries // by the clients' address
}

// retries are the next connections of an address, which should go to other nodes.
type retries struct {
	count int
	until time.Time
}

// pick returns the best ready node for a connection from source, in turn among equals, or nil. The channel is closed when a further node
// becomes ready.
func (s *backends) pick(source string) (*backend, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	candidates := slices.DeleteFunc(slices.Clone(s.all()), func(b *backend) bool { return b.condition != ready })
	var best *backend
	var least []int
	for i := range candidates {
		b := candidates[(s.next+i)%len(candidates)]
		b.mu.Lock()
		if cost := s.cost(b, i == 0, b.takeRetry(source)); best == nil || slices.Compare(cost, least) < 0 {
			best, least = b, cost
		}
		b.mu.Unlock()
	}
	s.next++
	return best, s.changed
}

// cost returns the reasons against a node, the most important first. Each may be why it has few connections, so their number comes last.
// The caller holds s.mu and b.mu.
func (s *backends) cost(b *backend, itsTurn, retry bool) []int {
	if b.failing() && s.next%trialEvery != 0 {
		return []int{1}
	}
	slow := usualHandshakes * oneIf(time.Since(b.success) > s.config.Interval+s.config.Timeout/4)
	if queued := int(b.inProgress.Load()); queued > usualHandshakes {
		slow += queued
	}
	outOfTurn := b.endedEarly >= shortInARow && !itsTurn && !b.failing() // a trial is a turn
	return []int{0, oneIf(b.avoid != ""), slow, oneIf(retry), oneIf(outOfTurn), len(b.open)}
}

func oneIf(condition bool) int {
	if condition {
		return 1
	}
	return 0
}

// waitForBetter returns how long to wait for another node if b asks to be avoided and has only just become ready. Otherwise all clients that
// waited for the proxy's start or for an election would go to b if its health check came first.
func (s *backends) waitForBetter(ctx context.Context, b *backend) time.Duration {
	b.mu.Lock()
	avoid, left := b.avoid != "", 2*s.config.Interval-time.Since(b.readySince)
	b.mu.Unlock()
	if deadline, ok := ctx.Deadline(); ok {
		left = min(left, time.Until(deadline)-s.config.Timeout) // the dial needs time too
	}
	if !avoid || left <= 0 || len(s.away()) == 0 {
		return 0
	}
	return left
}

// advise records a ready node's httpapi.AvoidHeader. It closes no connection.
func (s *backends) advise(b *backend, avoid string) {
	b.mu.Lock()
	was := b.avoid
	b.avoid = avoid
	b.mu.Unlock()
	switch {
	case avoid == was:
	case avoid == "":
		s.config.Logger.Info("backend is no longer deprioritized for new connections", "backend", b.address)
	default:
		s.config.Logger.Info("backend reports that it may reject valid clients; new connections prefer other backends", "backend", b.address, "why", printable.Line(avoid))
	}
}

// timeLife records whether a connection ends early. ended must be called when either side closes it, and may be called again. Connections
// without a response, such as TCP health checks, do not count.
func (b *backend) timeLife(c *client) (ended func()) {
	young := time.AfterFunc(shortLife, func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		if c.established.Load() {
			b.endedEarly = 0
		}
	})
	return func() {
		if !young.Stop() || c.answered.Load() == 0 {
			return
		}
		b.mu.Lock()
		defer b.mu.Unlock()
		b.endedEarly++
		if b.retries == nil || len(b.retries) >= maxRetrySources {
			b.retries = make(map[string]retries)
		}
		b.retries[c.source] = retries{min(b.retries[c.source].count+1, maxRetries), time.Now().Add(retryWithin)}
	}
}

// takeRetry reports whether a new connection may be the retry of one that has ended early. Each early end diverts only one connection,
// because many clients can share an address.
func (r *reputation) takeRetry(source string) bool {
	expected := r.retries[source]
	due := time.Now().Before(expected.until)
	if expected.count--; due && expected.count > 0 {
		r.retries[source] = expected
	} else {
		delete(r.retries, source)
	}
	return due
}
