package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leasehold/leasehold/cluster/tick"
)

var errNoContact = fmt.Errorf("no recent contact with a majority: %w", ErrUnavailable)

// readiness tracks whether this node should receive client requests: it must have recently reached a majority, and its disk must not be slow.
type readiness struct {
	timing Timing
	logger hclog.Logger
	wake   chan struct{} // capacity 1: triggers the next readiness check (a read barrier) at once

	mu             sync.Mutex    // guards what follows
	lastSuccess    time.Time     // when a read barrier last succeeded
	readyUntil     time.Time     // when readiness expires, unless another read barrier succeeds
	reason         error         // why the last read barrier failed, nil if it succeeded
	slowDiskErr    error         // set while a slow disk keeps this node unready
	serving        chan struct{} // closed to terminate all watches; replaced by a new channel once the node recovers
	watchesAllowed bool          // the serving channel has not been closed
	stopped        bool
}

func newReadiness(timing Timing, logger hclog.Logger) *readiness {
	serving := make(chan struct{})
	close(serving)
	return &readiness{timing: timing, logger: logger, wake: make(chan struct{}, 1), serving: serving, reason: errors.New("starting")}
}

// Ready returns nil while this node should receive client requests, and otherwise the reason why not. A node is not ready if it has had no leader
// for Timing.ReadyFor, if its periodic read barrier is overdue by that long, or if its disk hangs or is much slower than those of a majority.
func (n *Node) Ready() error {
	if err := cmp.Or(n.watchdog.Ready(), n.peers.checkMayServe()); err != nil {
		return err
	}
	r := n.readiness
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.stopped:
		return ErrClosed
	case r.slowDiskErr != nil:
		return fmt.Errorf("not ready: %w", r.slowDiskErr)
	case !r.watchesAllowed || !time.Now().Before(r.readyUntil):
		return fmt.Errorf("not ready: %w", cmp.Or(r.reason, errNoContact))
	}
	return nil
}

// Serving returns a channel that is closed when all watches must be terminated: after Timing.WatchFor without a successful read barrier, or when
// the node stops. This is deliberately later than Ready starts to fail, so that watches survive a long election.
func (n *Node) Serving() <-chan struct{} {
	n.readiness.mu.Lock()
	defer n.readiness.mu.Unlock()
	return n.readiness.serving
}

const (
	readyMessage    = "ready"
	notReadyMessage = "not ready: clients are sent to other nodes until this one reaches a majority of the members; check that the other nodes are running and reachable"
)

// run keeps the readiness up to date until ctx is done, and logs when it changes.
func (r *readiness) run(ctx context.Context, barrier func(context.Context) error) {
	lastLogged, started := "", time.Now()
	for {
		attemptCtx, cancel := context.WithTimeout(ctx, r.timing.Call)
		err := barrier(attemptCtx)
		cancel()
		var next <-chan time.Time
		if err == nil {
			next = tick.Next(r.timing.ReadyEvery)
			r.recordSuccess()
			if lastLogged != readyMessage {
				lastLogged = readyMessage
				r.logger.Info(lastLogged)
			}
		} else {
			expired, starting := r.recordFailure(err), lastLogged == "" && time.Since(started) < r.timing.WatchFor
			if expired && !starting && lastLogged != notReadyMessage && ctx.Err() == nil {
				lastLogged = notReadyMessage
				r.logger.Warn(lastLogged, "error", err)
			}
			next = time.After(r.timing.ReadyEvery / 10)
		}
		select {
		case <-ctx.Done():
			return
		case <-r.wake:
		case <-next:
		}
	}
}

func (r *readiness) recordSuccess() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.stopped {
		return
	}
	r.lastSuccess, r.reason = time.Now(), nil
	r.readyUntil = r.lastSuccess.Add(r.timing.ReadyEvery + r.timing.ReadyFor)
	if !r.watchesAllowed {
		r.watchesAllowed, r.serving = true, make(chan struct{})
	}
}

// recordFailure records why the node cannot serve, and closes the watches after Timing.WatchFor without a successful read barrier. It
// reports whether the node's readiness has expired.
func (r *readiness) recordFailure(reason error) (expired bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.reason = reason
	if time.Since(r.lastSuccess) >= r.timing.WatchFor {
		r.closeWatches()
	}
	return !time.Now().Before(r.readyUntil)
}

// leaderLost makes readiness expire at most Timing.ReadyFor after lastContact, this node's last contact with a majority. It also triggers a read
// barrier at once, so that the node becomes ready as soon as there is a new leader.
func (r *readiness) leaderLost(lastContact time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if end := lastContact.Add(r.timing.ReadyFor); end.Before(r.readyUntil) {
		r.readyUntil = end
	}
	signal(r.wake)
}

// setSlowDisk marks this node as not ready because of a slow disk. A nil reason clears the mark.
func (r *readiness) setSlowDisk(reason error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case reason != nil && r.slowDiskErr == nil:
		r.logger.Warn("not ready: clients are sent to other nodes until the disk is faster", "reason", reason)
	case reason == nil && r.slowDiskErr != nil:
		r.logger.Info("disk latency no longer affects readiness")
	}
	r.slowDiskErr = reason
}

// stop makes this node permanently unready, and closes its watches.
func (r *readiness) stop() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stopped = true
	r.closeWatches()
}

// closeWatches closes the channel that Serving returns, which terminates all watches. The caller holds the lock.
func (r *readiness) closeWatches() {
	if r.watchesAllowed {
		r.watchesAllowed = false
		close(r.serving)
	}
}
