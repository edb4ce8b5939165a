package nemesis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/jepsen/history"
	"github.com/leasehold/leasehold/jepsen/internal/wait"
)

// Process is the name under which faults are recorded in the history; Prober is that of samples.
const (
	Process = "nemesis"
	Prober  = "prober"
)

// Hooks are what a run of faults can use besides the cluster. All are optional.
type Hooks struct {
	// Meter counts the clients' calls. The caller must let it follow the history.
	Meter *Meter
	// Burst makes the workload send factor times as much as usual until ctx ends.
	Burst func(ctx context.Context, factor int) error
	// Settle returns once the clients have recovered and are ready for the next fault of a schedule in turns.
	Settle func(ctx context.Context) error
	// Flood lets another user flood the cluster for a time, and removes that user's Leases. It returns what the cluster answered.
	Flood func(ctx context.Context, kind string, length time.Duration) (effect string, err error)
	// Strike is called just before a fault of a schedule in turns strikes nodes, and again for each further node of a rolling restart.
	Strike func(fault string, nodes []string)
	// SilenceDNS makes the DNS server drop all queries, or respond again. It returns how many it has dropped since the last call.
	SilenceDNS func(silent bool) int64
	// Sampled receives each sample of a node. If it is nil, samples are recorded in the history.
	Sampled func(node string, s history.Sample)
	// Patience is how long Run waits, only once, until a healed node is ready. It is for clusters that may be ruined for good. If it is 0, Run
	// waits 20 s, and restarts the node up to twice.
	Patience time.Duration
	// LookEvery is the pause between two samples of a node. Default 250 ms.
	LookEvery time.Duration
	// Notice receives a sentence about each event that the history does not show.
	Notice func(sentence string)
}

// Nemesis causes the faults of a schedule in one cluster.
type Nemesis struct {
	target   Target
	operator Operator // the target, or nil if it is none
	witness  Witness  // likewise
	cluster  *wantedState
	observer *observer
	recorder *history.Recorder
	hooks    Hooks
	began    time.Time

	unsupported sync.Map // names of the kinds that the target refused; their further faults are skipped
}

// New returns a Nemesis for a cluster whose nodes all run without faults.
func New(target Target, recorder *history.Recorder, hooks Hooks) *Nemesis {
	if hooks.Sampled == nil {
		hooks.Sampled = func(node string, s history.Sample) {
			recorder.Record(history.Event{Process: Prober, Type: history.Probe, Node: node, Sample: &s})
		}
	}
	if hooks.Notice == nil {
		hooks.Notice = func(string) {}
	}
	if hooks.Settle == nil {
		hooks.Settle = func(context.Context) error { return nil }
	}
	if hooks.Strike == nil {
		hooks.Strike = func(string, []string) {}
	}
	operator, _ := target.(Operator)
	witness, _ := target.(Witness)
	o := &observer{target: target, every: cmp.Or(hooks.LookEvery, lookEvery), sampled: hooks.Sampled, recent: make(map[string][]observation)}
	return &Nemesis{target: target, operator: operator, witness: witness, cluster: newWantedState(target), observer: o, recorder: recorder, hooks: hooks}
}

// Run causes the faults of a schedule, each at its time, until all are over or ctx ends, and then heals the cluster. Every fault that
// starts is stopped, and the history has both. The error reports what could not be healed, and violations that the history does not show. A
// fault that could not be caused is no error: the history has the reason.
func (n *Nemesis) Run(ctx context.Context, s Schedule) error {
	if err := s.Validate(); err != nil {
		return err
	}
	if s.Nodes != len(n.cluster.nodes) && len(s.Entries) > 0 {
		return fmt.Errorf("the fault schedule is for %d nodes, but the cluster has %d", s.Nodes, len(n.cluster.nodes))
	}
	n.began = time.Now()
	watching, stop := context.WithCancel(context.WithoutCancel(ctx))
	var watchers sync.WaitGroup
	watchers.Go(func() { n.Observe(watching) })
	watchers.Go(func() { n.restartDead(watching) })

	run := n.runAtTimes
	if s.Pass > 0 {
		run = n.runInTurns
	}
	err := run(ctx, s)
	stop()
	watchers.Wait()
	return err
}

// runAtTimes starts each fault at its time, and heals the cluster when all are over.
func (n *Nemesis) runAtTimes(ctx context.Context, s Schedule) error {
	entries := slices.Clone(s.Entries)
	slices.SortStableFunc(entries, func(a, b Entry) int { return int(a.At - b.At) })
	errs := make([]error, len(entries))
	var attacks sync.WaitGroup
	for i, e := range entries {
		if !wait.For(ctx, time.Until(n.began.Add(time.Duration(e.At)))) {
			break
		}
		attacks.Go(func() { errs[i] = n.attack(ctx, e) })
	}
	attacks.Wait()
	return errors.Join(append(errs, n.heal(ctx))...)
}

// runInTurns causes one fault after the other. It ends early if the cluster or its clients do not recover from one.
func (n *Nemesis) runInTurns(ctx context.Context, s Schedule) error {
	if err := n.hooks.Settle(ctx); err != nil {
		return fmt.Errorf("before the first fault: %w", err)
	}
	began := time.Now()
	for _, e := range s.Entries {
		if ctx.Err() != nil || e.Index >= s.Pass && time.Since(began) >= time.Duration(s.Duration) {
			break
		}
		if err := errors.Join(n.attack(ctx, e), n.heal(ctx), n.hooks.Settle(ctx)); err != nil {
			return fmt.Errorf("after %s: %w", e.Name, err)
		}
	}
	return nil
}

// LeftOut returns the nodes that stay down for good, with the reasons. They have no files that the others can trust.
func (n *Nemesis) LeftOut() map[string]string { return n.cluster.leftOutNodes() }
