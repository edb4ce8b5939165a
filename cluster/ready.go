package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
)

const (
	// readyFor is how long one successful read barrier makes a node ready.
	readyFor = 5 * time.Second
	// readyEvery is the pause between two background barriers.
	readyEvery = time.Second
)

// readiness tracks whether this node can serve: whether it has recently reached a majority.
type readiness struct {
	mu      sync.Mutex // guards what follows
	until   time.Time  // ready until then, if no further barrier succeeds
	reason  error      // why the last barrier failed
	serving chan struct{}
	open    bool // serving has not been closed
	stopped bool
}

func newReadiness() *readiness {
	serving := make(chan struct{})
	close(serving)
	return &readiness{serving: serving, reason: errors.New("starting")}
}

// Ready returns nil while a read barrier has succeeded within the last 5 s, and else an error with the reason.
func (n *Node) Ready() error {
	hangs := n.watchdog.Ready()
	n.readiness.mu.Lock()
	defer n.readiness.mu.Unlock()
	switch {
	case hangs != nil:
		return hangs
	case n.readiness.stopped:
		return ErrClosed
	case !n.readiness.open:
		return fmt.Errorf("not ready: %w", n.readiness.reason)
	}
	return nil
}

// Serving returns a channel that is closed when this node stops being ready: watches end with it. A node that is not
// ready returns a closed channel.
func (n *Node) Serving() <-chan struct{} {
	n.readiness.mu.Lock()
	defer n.readiness.mu.Unlock()
	return n.readiness.serving
}

const (
	nowReady = "ready"
	notReady = "not ready: clients are sent to other nodes until this one reaches a majority; see that the others run and can be reached"
)

// run keeps the readiness up to date until ctx ends, and logs when it changes.
func (r *readiness) run(ctx context.Context, every time.Duration, barrier func(context.Context) error, logger hclog.Logger) {
	told, succeeded := "", time.Now()
	for {
		attempt, cancel := context.WithTimeout(ctx, every)
		err := barrier(attempt)
		cancel()
		next := every
		if err == nil {
			r.succeed()
			succeeded = time.Now()
			if told != nowReady {
				told = nowReady
				logger.Info(told)
			}
		} else {
			r.fail(err)
			if told != notReady && time.Since(succeeded) >= readyFor && ctx.Err() == nil {
				told = notReady
				logger.Warn(told, "error", err)
			}
			next = every / 10
		}
		select {
		case <-ctx.Done():
			return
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
	r.until = time.Now().Add(readyFor)
	if !r.open {
		r.open, r.serving = true, make(chan struct{})
	}
}

// fail records why the last barrier failed, and ends the readiness if none has succeeded for readyFor.
func (r *readiness) fail(reason error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.reason = reason
	if r.open && !time.Now().Before(r.until) {
		r.open = false
		close(r.serving)
	}
}

// stop ends the readiness for good.
func (r *readiness) stop() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stopped = true
	if r.open {
		r.open = false
		close(r.serving)
	}
}
