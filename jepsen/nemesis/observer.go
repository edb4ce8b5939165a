package nemesis

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/jepsen/history"
	"github.com/leasehold/leasehold/jepsen/internal/wait"
)

const (
	lookEvery = 250 * time.Millisecond // default pause between two samples of a node
	lookTime  = 1500 * time.Millisecond
	lookBack  = 512 // observations kept of each node
)

// observation is one sample of a node, or the error of the attempt.
type observation struct {
	node   string
	begun  time.Time
	ended  time.Time
	sample history.Sample
	err    error
}

func (o observation) answered() bool { return o.err == nil }
func (o observation) failed() bool   { return o.err != nil }
func (o observation) ready() bool    { return o.err == nil && o.sample.Ready }
func (o observation) unready() bool  { return o.err == nil && !o.sample.Ready }

// observer samples all nodes all the time, to find the effects of faults.
type observer struct {
	target  Target
	every   time.Duration // between two samples of a node
	sampled func(node string, s history.Sample)
	running atomic.Bool

	mu     sync.Mutex // guards recent
	recent map[string][]observation
}

// look samples the nodes now, all at the same time.
func (o *observer) look(ctx context.Context, nodes ...string) []observation {
	seen := make([]observation, len(nodes))
	var all sync.WaitGroup
	for i, node := range nodes {
		all.Go(func() {
			asking, cancel := context.WithTimeout(ctx, lookTime)
			defer cancel()
			seen[i] = observation{node: node, begun: time.Now()}
			seen[i].sample, seen[i].err = o.target.Sample(asking, node)
			seen[i].ended = time.Now()
		})
	}
	all.Wait()
	if ctx.Err() != nil {
		return seen // a cancelled sample says nothing about the node
	}
	o.mu.Lock()
	for _, s := range seen {
		kept := append(o.recent[s.node], s)
		o.recent[s.node] = kept[max(0, len(kept)-lookBack):]
	}
	o.mu.Unlock()
	for _, s := range seen {
		if s.err != nil && s.sample.Error == "" {
			s.sample.Error = s.err.Error()
		}
		o.sampled(s.node, s.sample)
	}
	return seen
}

// since returns the observations of nodes that began at t or later, in the order in which they began.
func (o *observer) since(t time.Time, nodes ...string) (seen []observation) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, node := range nodes {
		for _, s := range o.recent[node] {
			if !s.begun.Before(t) {
				seen = append(seen, s)
			}
		}
	}
	slices.SortStableFunc(seen, func(x, y observation) int { return x.begun.Compare(y.begun) })
	return seen
}

// answers is since without the attempts that failed.
func (o *observer) answers(t time.Time, nodes ...string) []observation {
	return slices.DeleteFunc(o.since(t, nodes...), observation.failed)
}

// lastBefore returns the last observation of a node that had ended at t, or a failed one if there is none.
func (o *observer) lastBefore(node string, t time.Time) observation {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, s := range slices.Backward(o.recent[node]) {
		if !s.ended.After(t) {
			return s
		}
	}
	return observation{node: node, err: errors.New("no status request has completed yet")}
}

// leadership names the node that claims to lead in the highest term. It is zero if no node does.
type leadership struct {
	leader string
	term   uint64
}

func leadershipOf(seen []observation) (l leadership) {
	for _, o := range seen {
		if o.err == nil && o.sample.Role == leading && o.sample.Term > l.term {
			l = leadership{o.node, o.sample.Term}
		}
	}
	return l
}

// fresh is the greatest age of an observation that describes the present.
const fresh = 2 * time.Second

// now returns the leadership of the last observations. If there are none yet, it samples all nodes.
func (o *observer) now(ctx context.Context) leadership {
	last := make(map[string]observation)
	for _, s := range o.since(time.Now().Add(-fresh), o.target.Nodes()...) {
		last[s.node] = s
	}
	if len(last) == 0 {
		return leadershipOf(o.look(ctx, o.target.Nodes()...))
	}
	return leadershipOf(slices.Collect(maps.Values(last)))
}

// leading is the Role of the leader.
const leading = "leader"

// awaitLeader waits until a node leads, but no longer than patience.
func (o *observer) awaitLeader(ctx context.Context, patience time.Duration) (l leadership) {
	wait.Poll(ctx, o.every, patience, func() bool {
		l = leadershipOf(o.look(ctx, o.target.Nodes()...))
		return l.leader != ""
	})
	return l
}

// awaitReady waits until a node answers that it is ready, and returns whether it did within patience.
func (o *observer) awaitReady(ctx context.Context, node string, patience time.Duration) bool {
	return wait.Poll(ctx, o.every, patience, func() bool { return o.look(ctx, node)[0].ready() })
}

// describe describes the last observation of a node.
func (o *observer) describe(node string) string {
	last := o.lastBefore(node, time.Now())
	if last.err != nil {
		return "no response: " + last.err.Error()
	}
	return fmt.Sprintf("role %s in term %d", last.sample.Role, last.sample.Term)
}

// Observe samples all nodes until ctx ends, for a history that shows them before and after the faults too. Run does so by itself if no
// other call is at work.
func (n *Nemesis) Observe(ctx context.Context) {
	o := n.observer
	if !o.running.CompareAndSwap(false, true) {
		return
	}
	defer o.running.Store(false)
	var all sync.WaitGroup
	for _, node := range n.cluster.nodes {
		all.Go(func() {
			for ctx.Err() == nil {
				o.look(ctx, node)
				wait.For(ctx, o.every)
			}
		})
	}
	all.Wait()
}
