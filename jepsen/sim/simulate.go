package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/jepsen/history"
	"github.com/leasehold/leasehold/jepsen/nemesis"
	"github.com/leasehold/leasehold/jepsen/workload"
)

// outcome is what remains of a bubble.
type outcome struct {
	history   *history.History
	events    []history.Event
	nodes     []string
	exits     []string // processes that ended themselves without a reason
	unhealed  error    // what could not be healed
	starts    int      // number of processes that were started
	snapshots int      // number of snapshots that disks stored
}

// simulate runs one plan in a bubble, and ends it early when stop ends. It polls stop, because code in a bubble must not wait for a channel
// from outside.
func simulate(t *testing.T, stop context.Context, p plan) (outcome, error) {
	var o outcome
	var failure error
	err := inBubble(t, func() { o, failure = p.run(stop) })
	return o, errors.Join(err, failure)
}

// run is the bubble's main goroutine.
func (p plan) run(stop context.Context) (outcome, error) {
	builder := history.NewBuilder()
	var malformed error
	var events []history.Event
	recorder := history.NewRecorder(nil, func(e history.Event) {
		events = append(events, e)
		if err := builder.Add(e); err != nil && malformed == nil {
			malformed = fmt.Errorf("history line %d: %w", e.Index, err)
		}
	})
	bed := newTestbed(p.nodes, &p.settings, p.timing, p.seed)
	for _, id := range bed.nodes {
		if err := bed.Start(bed.ctx, id, nemesis.StartOptions{}); err != nil {
			return outcome{}, errors.Join(err, bed.close())
		}
	}
	unhealed, err := p.exercise(stop, bed, recorder)
	err = errors.Join(err, bed.close(), malformed)
	return outcome{history: builder.History(), events: events, nodes: bed.nodes, unhealed: unhealed, exits: bed.exits, starts: bed.starts, snapshots: bed.snapshots}, err
}

// exercise runs a cluster: clients work while faults come and go, then all faults are healed, and everything is read once more. unhealed reports
// what could not be healed, and failure what kept the simulation from working.
func (p plan) exercise(stop context.Context, bed *testbed, recorder *history.Recorder) (unhealed, failure error) {
	if err := bed.awaitReady(patience); err != nil {
		return fmt.Errorf("the cluster failed to start: %w", err), nil
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var working sync.WaitGroup
	var workFailed error
	working.Go(func() { workFailed = p.work(ctx, bed, recorder) })
	faulting, heal := context.WithCancel(ctx)
	defer heal()
	if p.meddle != nil {
		working.Go(func() { p.meddle(bed) })
	}
	faultsOver := make(chan error, 1)
	faults := p.nemesis(bed, recorder)
	go func() { faultsOver <- p.causeFaults(faulting, faults, bed) }()

	for end := time.Now().Add(p.duration); time.Now().Before(end) && stop.Err() == nil; {
		time.Sleep(min(time.Second, time.Until(end)))
	}
	heal()
	unhealed = <-faultsOver
	cancel()
	working.Wait()
	faults.AwaitLevel(bed.ctx, patience)
	return unhealed, workFailed
}

// patience is how long a healed cluster may take until all nodes are ready and have caught up.
const patience = 30 * time.Second

// awaitReady waits until all nodes are up and ready.
func (b *testbed) awaitReady(patience time.Duration) error {
	deadline := time.Now().Add(patience)
	for _, node := range b.nodes {
		for sample, err := b.ask(b.ctx, node, false); !sample.Ready; sample, err = b.ask(b.ctx, node, false) {
			if time.Now().After(deadline) {
				return cmp.Or(err, fmt.Errorf("%s is not ready", node))
			}
			time.Sleep(100 * time.Millisecond)
		}
	}
	return nil
}

// slowEvery keeps the slow reader, whose objects are heavy, from costing more than everything else.
const slowEvery = 10 * time.Minute

// weight is enough for heavy objects to fill a window many times while the slow reader stands still.
const weight = window / 8

// elections are slower than usual. Otherwise candidates, which ask again and again, would do more than all other clients together.
var elections = workload.Timing{LeaseDuration: 20 * time.Second, RenewDeadline: 12 * time.Second, RetryPeriod: 3 * time.Second, Timeout: 3 * time.Second}

// work runs the clients until ctx ends, and then reads everything once more.
func (p plan) work(ctx context.Context, bed *testbed, recorder *history.Recorder) error {
	o := workload.Options{Recorder: recorder, Seed: p.seed, Rate: p.rate, Clients: p.clients, Prefix: "sim", SlowEvery: slowEvery, Weight: weight, Elections: elections}
	for _, node := range bed.nodes {
		client := bed.client(node)
		if p.tamper != nil {
			client.Transport = p.tamper(node, client.Transport)
		}
		o.Endpoints = append(o.Endpoints, workload.Endpoint{Node: node, URL: "http://" + node, Client: client})
	}
	w, err := workload.New(o, p.workloads...)
	if err != nil {
		return err
	}
	return w.Run(ctx)
}
