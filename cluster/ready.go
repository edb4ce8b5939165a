package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
)

var errNoContact = fmt.Errorf("no recent contact with a majority: %w", ErrUnavailable)

// readiness tracks whether this node should get clients: whether it has recently reached a majority, and its disk keeps up.
type readiness struct {
	timing Timing
	logger hclog.Logger
	wake   chan struct{} // capacity 1: a barrier is due

	mu      sync.Mutex // guards what follows
	reached time.Time  // when the last barrier succeeded
	until   time.Time  // ready until then, if no further barrier succeeds
	reason  error      // why the last barrier failed, nil if it succeeded
	slow    error      // see yield
	serving chan struct{}
	open    bool // serving has not been closed
	stopped bool
}

func newReadiness(timing Timing, logger hclog.Logger) *readiness {
	serving := make(chan struct{})
	close(serving)
	return &readiness{timing: timing, logger: logger, wake: make(chan struct{}, 1), serving: serving, reason: errors.New("starting")}
}

// Ready returns nil while this node should get clients, and else an error with the reason. A node is not ready once it has had no
// leader for Timing.ReadyFor, or a read barrier is overdue by as much, or while its disk hangs or is much slower than a majority's.
func (n *Node) Ready() error {
	if err := cmp.Or(n.watchdog.Ready(), n.peers.suspended()); err != nil {
		return err
	}
	r := n.readiness
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.stopped:
		return ErrClosed
	case r.slow != nil:
		return fmt.Errorf("not ready: %w", r.slow)
	case !r.open || !time.Now().Before(r.until):
		return fmt.Errorf("not ready: %w", cmp.Or(r.reason, errNoContact))
	}
	return nil
}

// Serving returns a channel that is closed once no read barrier has succeeded for Timing.WatchFor, or the node stops: watches end
// with it. That is later than Ready fails, so that watches outlast a long election.
func (n *Node) Serving() <-chan struct{} {
	n.readiness.mu.Lock()
	defer n.readiness.mu.Unlock()
	return n.readiness.serving
}

const (
	nowReady = "ready"
	notReady = "not ready: clients are sent to other nodes until this one reaches a majority; check that the other nodes are running and reachable"
)

// run keeps the readiness up to date until ctx ends, and logs when it changes.
func (r *readiness) run(ctx context.Context, barrier func(context.Context) error) {
	told, started := "", time.Now()
	for {
		attempt, cancel := context.WithTimeout(ctx, r.timing.Call)
		err := barrier(attempt)
		cancel()
		next := r.timing.ReadyEvery
		if err == nil {
			r.succeed()
			if told != nowReady {
				told = nowReady
				r.logger.Info(told)
			}
		} else {
			over, starting := r.fail(err), told == "" && time.Since(started) < r.timing.WatchFor
			if over && !starting && told != notReady && ctx.Err() == nil {
				told = notReady
				r.logger.Warn(told, "error", err)
			}
			next /= 10
		}
		select {
		case <-ctx.Done():
			return
		case <-r.wake:
		case <-time.After(next):
		}
	}
}

func (r *readiness) succeed() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.stopped {
		return
	}
	r.reached, r.reason = time.Now(), nil
	r.until = r.reached.Add(r.timing.ReadyEvery + r.timing.ReadyFor)
	if !r.open {
		r.open, r.serving = true, make(chan struct{})
	}
}

// fail records why the last barrier failed, and ends the watches if it is time. It reports whether the readiness is over.
func (r *readiness) fail(reason error) (over bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.reason = reason
	if time.Since(r.reached) >= r.timing.WatchFor {
		r.endWatches()
	}
	return !time.Now().Before(r.until)
}

// loseLeader notes that this node knows no leader, and last had contact with a majority at the given time. A barrier begins at once,
// so that it succeeds as soon as there is another leader.
func (r *readiness) loseLeader(contact time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if end := contact.Add(r.timing.ReadyFor); end.Before(r.until) {
		r.until = end
	}
	signal(r.wake)
}

// yield makes this node not ready because of its slow disk, until it is called with nil.
func (r *readiness) yield(reason error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case reason != nil && r.slow == nil:
		r.logger.Warn("not ready: clients are sent to other nodes until the disk is faster", "reason", reason)
	case reason == nil && r.slow != nil:
		r.logger.Info("disk latency no longer affects readiness")
	}
	r.slow = reason
}

// stop ends the readiness for good.
func (r *readiness) stop() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stopped = true
	r.endWatches()
}

// endWatches closes serving. The caller holds the lock.
func (r *readiness) endWatches() {
	if r.open {
		r.open = false
		close(r.serving)
	}
}
