package raftstore

import (
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
)

// Watchdog watches the store calls in flight. A leader whose disk hangs keeps its followers by heartbeats and cannot
// even be asked to resign (hashicorp/raft issue 503); so while a call hangs the watchdog mutes this node. The node
// resumes when the call returns, however late: shared storage stalls all nodes at once, and a restart would not help.
type Watchdog struct {
	mute      func(bool)
	logger    hclog.Logger
	threshold time.Duration

	mu      sync.Mutex // guards stalled and the order of calls to mute
	stalled map[*storeCall]struct{}
}

// storeCall is one call in flight. All its fields are guarded by the watchdog's mutex, except those that never change.
type storeCall struct {
	operation string
	started   time.Time
	timer     *time.Timer
	done      bool
}

// NewWatchdog returns a Watchdog for which a call hangs once it has lasted for threshold.
func NewWatchdog(threshold time.Duration, mute func(bool), logger hclog.Logger) *Watchdog {
	return &Watchdog{
		mute:      mute,
		logger:    logger,
		threshold: threshold,
		stalled:   make(map[*storeCall]struct{}),
	}
}

// Watch must be called before a store call, and the function that it returns after it.
func (w *Watchdog) Watch(operation string) (done func()) {
	call := &storeCall{operation: operation, started: time.Now()}
	w.mu.Lock()
	defer w.mu.Unlock()
	call.timer = time.AfterFunc(w.threshold, func() { w.stall(call) })
	return func() { w.finish(call) }
}

func (w *Watchdog) stall(call *storeCall) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if call.done {
		return
	}
	w.stalled[call] = struct{}{}
	if len(w.stalled) == 1 {
		w.logger.Error("disk is not responding; suspending outbound raft traffic so that another node can lead", "operation", call.operation)
		w.mute(true)
	}
}

func (w *Watchdog) finish(call *storeCall) {
	w.mu.Lock()
	defer w.mu.Unlock()
	call.done = true
	call.timer.Stop()
	if _, ok := w.stalled[call]; !ok {
		return
	}
	delete(w.stalled, call)
	if len(w.stalled) == 0 {
		w.logger.Warn("disk is responding again; resuming raft traffic", "operation", call.operation, "took", time.Since(call.started))
		w.mute(false)
	}
}

// Ready returns an error while a store call hangs, else nil.
func (w *Watchdog) Ready() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	var oldest *storeCall
	for call := range w.stalled {
		if oldest == nil || call.started.Before(oldest.started) {
			oldest = call
		}
	}
	if oldest == nil {
		return nil
	}
	return fmt.Errorf("disk is not responding: %s has not returned for %s", oldest.operation, time.Since(oldest.started).Round(time.Millisecond))
}
