package workload

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
	"k8s.io/klog/v2"

	"github.com/leasehold/leasehold/jepsen/history"
	"github.com/leasehold/leasehold/jepsen/internal/wait"
)

// elector runs client-go's leader election for one lease, and records when it believes that it leads.
type elector struct {
	recorder    *history.Recorder
	lock        resourcelock.Interface
	timing      Timing
	tenure      history.Tenure // Client, Disturb and Cut of its lines in the history
	coordinated bool           // the server elects the holder
	release     bool           // it releases the lease when it resigns
}

// compete competes again and again until ctx ends. A leader resigns after some time and lets others lead.
func (e *elector) compete(ctx context.Context, rng *rand.Rand) {
	for ctx.Err() == nil {
		term, resign := context.WithCancel(ctx)
		timer := time.AfterFunc(time.Duration(15+rng.IntN(60))*time.Second, resign)
		if e.run(term) && term.Err() != nil {
			wait.For(ctx, 2*e.timing.LeaseDuration) // the others must wait one LeaseDuration too
		}
		timer.Stop()
		resign()
	}
}

// run waits for the lease, and leads until it loses the lease or ctx ends. It returns whether it led.
func (e *elector) run(ctx context.Context) bool {
	b := &belief{elector: e, term: ctx}
	leaderelection.RunOrDie(klog.NewContext(ctx, logr.Discard()), leaderelection.LeaderElectionConfig{
		Lock: resigning{e.lock, b}, Coordinated: e.coordinated, ReleaseOnCancel: e.release,
		LeaseDuration: e.timing.LeaseDuration, RenewDeadline: e.timing.RenewDeadline, RetryPeriod: e.timing.RetryPeriod,
		Callbacks: leaderelection.LeaderCallbacks{OnStartedLeading: b.begin, OnStoppedLeading: b.end},
	})
	return b.began // it does not change after end
}

// record records a Lead, or a Yield with its reason.
func (e *elector) record(what history.Type, reason string) {
	t := e.tenure
	t.Key, t.Holder, t.Duration = e.lock.Describe(), e.lock.Identity(), e.timing.LeaseDuration.Nanoseconds()
	t.At, t.Reason = e.recorder.Now(), reason
	e.recorder.Record(history.Event{Process: t.Holder, Type: what, Tenure: &t})
}

// belief is one period in which an elector believes that it leads. client-go reports the beginning from another goroutine, so the end may
// come first. The end may also come twice, see resigning.
type belief struct {
	elector *elector
	term    context.Context // ends when the elector resigns

	mu           sync.Mutex // guards what follows
	began, ended bool
}

func (b *belief) begin(context.Context) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.ended {
		b.began = true
		b.elector.record(history.Lead, "")
	}
}

func (b *belief) end() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.began && !b.ended {
		reason := history.Lost // client-go could not renew in time
		if b.term.Err() != nil {
			reason = history.Resigned
		}
		b.elector.record(history.Yield, reason)
	}
	b.ended = true
}

// resigning is a lock that reports the end of leadership before it releases the lease. client-go reports it only after the answer to the
// release, when another elector may already lead.
type resigning struct {
	resourcelock.Interface
	belief *belief
}

func (r resigning) Update(ctx context.Context, record resourcelock.LeaderElectionRecord) error {
	if record.HolderIdentity == "" {
		r.belief.end()
	}
	return r.Interface.Update(ctx, record)
}
