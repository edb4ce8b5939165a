package raftstore

import (
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
)

// Watchdog watches the store calls in flight. A leader whose disk hangs keeps its followers by heartbeats and cannot
// even be asked to resign (hashicorp/raft issue 503); so while a call hangs the watchdog mutes this node. The node
// resumes when the call returns, however late: shared storage stalls all nodes at once, and a restart would not help.
//
// A slow disk is not a hung disk. A read or an append may take as long as one fsync. Any other call is a transaction, which may take
// two. Time that a call may have spent waiting for a transaction does not count against it.
type Watchdog struct {
	mute   func(bool)
	logger hclog.Logger
	fsync  time.Duration // time allowed for one fsync

	mu      sync.Mutex              // guards the maps and the order of calls to mute
	running map[*storeCall]struct{} // in flight and not stalled
	stalled map[*storeCall]struct{}
}

// storeCall is one call in flight. All its fields are guarded by the watchdog's mutex, except those that never change.
type storeCall struct {
	operation   string
	transaction bool
	started     time.Time
	limit       time.Duration
	deadline    time.Time
	timer       *time.Timer
}

// NewWatchdog returns a Watchdog that tolerates fsyncs of up to slowest, plus a fifth for the rest of a call.
func NewWatchdog(slowest time.Duration, mute func(bool), logger hclog.Logger) *Watchdog {
	return &Watchdog{
		mute:    mute,
		logger:  logger,
		fsync:   slowest + slowest/5,
		running: make(map[*storeCall]struct{}),
		stalled: make(map[*storeCall]struct{}),
	}
}

// Watch must be called before a store call, and the function that it returns after it. The operation is a transaction unless it begins
// with "read" or "write log". Calls may be nested.
func (w *Watchdog) Watch(operation string) (done func()) {
	call := &storeCall{operation: operation, started: time.Now(), limit: w.fsync}
	if !strings.HasPrefix(operation, "read") && !strings.HasPrefix(operation, "write log") {
		call.transaction, call.limit = true, 2*w.fsync
	}
	call.deadline = call.started.Add(call.limit)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.running[call] = struct{}{}
	call.timer = time.AfterFunc(call.limit, func() { w.check(call) })
	return func() { w.finish(call) }
}

// check marks a call as stalled once its own deadline and those of all transactions in flight have passed.
func (w *Watchdog) check(call *storeCall) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if _, ok := w.running[call]; !ok {
		return
	}
	for other := range w.running {
		if left := time.Until(other.deadline); left > 0 && (other == call || other.transaction) {
			call.timer.Reset(left)
			return
		}
	}
	delete(w.running, call)
	w.stalled[call] = struct{}{}
	if len(w.stalled) == 1 {
		w.logger.Error("disk is not responding; suspending outbound raft traffic so that another node can lead", "operation", call.operation)
		w.mute(true)
	}
}

func (w *Watchdog) finish(call *storeCall) {
	w.mu.Lock()
	defer w.mu.Unlock()
	call.timer.Stop()
	delete(w.running, call)
	if call.transaction {
		w.extendDeadlines(time.Since(call.started))
	}
	if _, ok := w.stalled[call]; !ok {
		return
	}
	delete(w.stalled, call)
	if len(w.stalled) == 0 {
		w.logger.Warn("disk is responding again; resuming raft traffic", "operation", call.operation, "took", time.Since(call.started))
		w.mute(false)
	}
}

// extendDeadlines gives each running call more time, but no more than a new call has. The caller holds the lock.
func (w *Watchdog) extendDeadlines(by time.Duration) {
	now := time.Now()
	for call := range w.running {
		left := min(call.deadline.Sub(now)+by, call.limit)
		call.deadline = now.Add(left)
		call.timer.Reset(left)
	}
}

// Busy reports whether a store call is in flight that does not hang.
func (w *Watchdog) Busy() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.running) > 0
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
