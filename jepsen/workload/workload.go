package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/jepsen/history"
	"github.com/leasehold/leasehold/jepsen/internal/wait"
)

const (
	// settleTime is how long the final operations wait if some write has no answer. It is longer than any server works on a request, and than
	// the 5 s after which the checkers assume that the write can no longer take effect.
	settleTime = 5500 * time.Millisecond
	// defaultEnding is the default of Options.Ending. A healed cluster serves again long before.
	defaultEnding = time.Minute
)

// Workload is a set of clients: several parts side by side, and the watches of the whole store.
type Workload struct {
	shared  *shared
	parts   []*part
	streams int          // watches of the whole store on each node
	made    []string     // namespaces that Run created
	bursts  atomic.Int64 // number of bursts so far
}

// New combines the named workloads into one. They share the rate, the clients, and the watches of the whole store that show the outcome of
// unanswered writes.
func New(o Options, names ...string) (*Workload, error) {
	if len(o.Endpoints) == 0 || o.Recorder == nil || o.Prefix == "" || o.Rate <= 0 || o.Clients < 1 {
		return nil, errors.New("invalid workload options: Endpoints, Recorder and Prefix are required, and Rate and Clients must be positive")
	}
	parts, err := newParts(names)
	if err != nil {
		return nil, err
	}
	l := &Workload{shared: &shared{Options: o, objects: newDecoder()}, parts: parts, streams: 1}
	for _, p := range parts {
		p.shared, p.rate, p.clients = l.shared, o.Rate*p.share, max(1, int(float64(o.Clients)*p.share+0.5))
		if p.kind == "watch" {
			l.streams = 2
		}
	}
	return l, nil
}

// Run works until ctx ends. Then, under a context of its own, it makes the final reads and lets the watches catch up. It returns when
// every operation is on record. An error means that the workload itself could not work, not that the cluster failed.
//
// All faults must be healed, or about to be, when ctx ends: Run waits up to Options.Ending for final operations that do not succeed at once.
func (l *Workload) Run(ctx context.Context) error {
	if err := l.createNamespaces(ctx); err != nil {
		return err
	}
	observers, stop := observe(l.shared, l.streams)
	defer stop()
	start, cancel := context.WithTimeout(ctx, 2*requestTimeout) // short, because a node may be down from the beginning
	defer cancel()
	observers.await(start, 1)

	l.shared.first.Store(l.shared.newest.Load())
	var all sync.WaitGroup
	for _, p := range l.parts {
		all.Go(func() { tasks[p.kind](ctx, p) })
	}
	all.Wait()

	end, cancel := context.WithTimeout(context.WithoutCancel(ctx), cmp.Or(l.shared.Ending, defaultEnding))
	defer cancel()
	if l.shared.unknownWrites.Load() {
		wait.For(end, settleTime)
	}
	observers.await(end, l.finalReads(end))
	return nil
}

// finalReads makes the final write, and then lists the whole store at each node: an acknowledged write that is missing there is lost. It returns
// the revision of the final write, or 0 if the cluster did not recover. A watch that reached this revision has seen everything.
func (l *Workload) finalReads(ctx context.Context) uint64 {
	w := l.shared.worker("final")
	revision := l.finalWrite(ctx, w)
	for _, e := range l.shared.Endpoints {
		for ctx.Err() == nil && !w.list(ctx, e, history.Request{}, "").ok() {
			wait.For(ctx, time.Second/2)
		}
	}
	return revision
}

// finalWrite makes the final write at the first node that accepts it. It returns its revision, or 0 if ctx ended first.
func (l *Workload) finalWrite(ctx context.Context, w *worker) uint64 {
	for ctx.Err() == nil {
		for _, e := range l.shared.Endpoints {
			id := w.next()
			r := w.create(ctx, e, content{Key: l.parts[0].namespace(0) + "/" + id, ID: id, Holder: w.name})
			if r.ok() && r.version().Revision > 0 {
				return r.version().Revision
			}
		}
		wait.For(ctx, time.Second/2)
	}
	return 0
}

// maxBurstClients bounds the number of clients in a burst.
const maxBurstClients = 1000

// Burst runs further clients at factor times Rate, on their own objects, until ctx ends. ctx must end before that of Run.
func (l *Workload) Burst(ctx context.Context, factor int) error {
	label := "burst" + strconv.FormatInt(l.bursts.Add(1), 10)
	// The first part's namespaces exist already.
	p := &part{shared: l.shared, label: label, home: l.parts[0].home, rate: l.shared.Rate * float64(factor), clients: min(l.shared.Clients*factor, maxBurstClients)}
	memory := newMemory()
	p.work(ctx, func(ctx context.Context, w *worker, _ int) {
		key := fmt.Sprintf("%s/%s-%03d", p.namespace(0), label, w.rng.IntN(listedObjects))
		if w.chance(60) {
			w.perform(ctx, key, memory, read)
			return
		}
		w.maintain(ctx, key, memory)
	})
	return nil
}
