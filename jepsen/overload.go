package jepsen

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/internal/wait"
	"github.com/leasehold/leasehold/jepsen/nemesis"
)

// On an overloaded machine a timeout does not prove a fault of Leasehold: the harness's own network stands still, and elections time out.
// The same holds if syncing a file takes long. So the harness records when this happens, and findings about time limits (see timed) do not
// count shortly after.

const (
	timerEvery = 20 * time.Millisecond
	// tooLate is how late the harness's own timers may be, and tooLong how long all threads of a node together may wait for a processor in
	// a second.
	tooLate = 200 * time.Millisecond
	tooLong = 3 * time.Second
	// syncEvery is how often a small file is synced on the disk of the run, and tooSlow how long that may take: half of the time that a
	// leader may be without a majority.
	syncEvery = 500 * time.Millisecond
	tooSlow   = 250 * time.Millisecond
	// overloadReach is how long before a finding an overload may be its cause.
	overloadReach = time.Minute
	// maxOverloads bounds the records of overload.
	maxOverloads = 10_000
)

// overload is a record of one overload.
type overload struct {
	At   int64  `json:"at"` // its end, in nanoseconds on the history's clock
	What string `json:"what"`
	// Stall is for how many nanoseconds the harness's own process stood still, or 0 for another overload.
	Stall int64 `json:"stall,omitempty"`
}

// overloadLog holds the records of overload.
type overloadLog struct {
	now func() int64
	mu  sync.Mutex // guards all
	all []overload
}

func (h *overloadLog) note(format string, args ...any) {
	h.add(overload{What: fmt.Sprintf(format, args...)})
}

func (h *overloadLog) add(o overload) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.all) < maxOverloads {
		o.At = h.now()
		h.all = append(h.all, o)
	}
}

// watchOverload records until ctx ends when the machine is overloaded, and when the disk with dir is too slow.
func watchOverload(ctx context.Context, dir string, target nemesis.Target, now func() int64) []overload {
	h := &overloadLog{now: now}
	var watching sync.WaitGroup
	watching.Go(func() { h.watchDisk(ctx, filepath.Join(dir, "sync.tmp")) })
	watching.Go(func() { h.watchThreads(ctx, target) })
	h.watchTimers(ctx)
	watching.Wait()
	return h.all
}

// watchDisk syncs a small file again and again. No fault affects that file.
func (h *overloadLog) watchDisk(ctx context.Context, path string) {
	for wait.For(ctx, syncEvery) {
		started := time.Now()
		if err := syncOnce(path); err != nil {
			h.note("failed to sync a test file in the run's directory: %s", err)
		} else if took := time.Since(started); took > tooSlow {
			h.note("syncing 4 KiB in the run's directory took %s", took.Round(time.Millisecond))
		}
	}
}

func syncOnce(path string) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	_, err = file.Write(make([]byte, 4096))
	return errors.Join(err, file.Sync(), file.Close(), os.Remove(path))
}

// watchTimers records when the harness's own timers are late.
func (h *overloadLog) watchTimers(ctx context.Context) {
	for last := time.Now(); wait.For(ctx, timerEvery); last = time.Now() {
		if late := time.Since(last) - timerEvery; late > tooLate {
			h.add(overload{What: fmt.Sprintf("the harness process stalled for %s", late.Round(time.Millisecond)), Stall: late.Nanoseconds()})
		}
	}
}

// watchThreads records when a node's threads wait long for a processor, if the target measures that.
func (h *overloadLog) watchThreads(ctx context.Context, target nemesis.Target) {
	meter, measures := target.(interface {
		// Waited returns the sum over all threads that exist now, or false if it is unknown.
		Waited(node string) (time.Duration, bool)
	})
	var before map[string]time.Duration
	for last := time.Now(); measures && wait.For(ctx, time.Second); {
		now, sums := time.Now(), make(map[string]time.Duration)
		span := now.Sub(last)
		for _, node := range target.Nodes() {
			if sum, known := meter.Waited(node); known {
				sums[node] = sum
			}
		}
		for node, earlier := range before {
			if waited := sums[node] - earlier; waited.Seconds() > tooLong.Seconds()*span.Seconds() {
				h.note("%s was starved of CPU: its threads waited a total of %s in a period of %s", node, waited.Round(time.Millisecond), span.Round(time.Millisecond))
			}
		}
		before, last = sums, now
	}
}

// timed are the guarantees that set a time limit.
var timed = map[string]bool{"D5": true, "C2": true, "C3": true, "C4": true, "I1": true}

// discountOverload makes findings about time limits Invalid if the machine was overloaded shortly before.
func discountOverload(results []check.Result, all []overload) {
	for i := range results {
		r := &results[i]
		explained := false
		for j := range r.Findings {
			f := &r.Findings[j]
			if !timed[f.Guarantee] || f.Verdict != check.Broken {
				continue
			}
			if s, n := overloadBefore(all, f.Time); n > 0 {
				f.Verdict, explained = check.Invalid, true
				f.Sentence += fmt.Sprintf("; not counted as a violation because the machine was overloaded (signs of overload in the previous minute: %d; for example: %s)", n, s.What)
			}
		}
		if explained {
			r.Verdict = check.Pass
			for _, f := range r.Findings {
				r.Verdict = check.Worse(r.Verdict, f.Verdict)
			}
		}
	}
}

// overloadBefore returns the last overload in the minute before a time, and how many there were. For a finding without a time, all of the
// run count.
func overloadBefore(all []overload, at int64) (last overload, n int) {
	for _, s := range all {
		if at == 0 || s.At <= at && s.At > at-overloadReach.Nanoseconds() {
			last = s
			n++
		}
	}
	return last, n
}
