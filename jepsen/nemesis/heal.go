package nemesis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/jepsen/history"
	"github.com/leasehold/leasehold/jepsen/internal/wait"
)

const (
	restartEvery = time.Second      // between two checks for dead nodes
	healTime     = 2 * time.Minute  // bounds heal
	readyTry     = 20 * time.Second // until a healed node that is not ready is restarted
	readyTries   = 3
)

// restartDead restarts nodes that ended by themselves, as a supervisor would.
func (n *Nemesis) restartDead(ctx context.Context) {
	for wait.For(ctx, restartEvery) {
		for _, node := range n.cluster.nodes {
			if c, claimed := n.cluster.claimed(node); (!claimed || c.again) && n.cluster.mayRun(node) && !n.target.Alive(node) {
				n.revive(context.WithoutCancel(ctx), node, false) // if cancelled, it would leave the node down
			}
		}
	}
}

// revive restarts a node if it is dead, or with force in any case. It reports that to Notice, unless a fault has claimed the node.
func (n *Nemesis) revive(ctx context.Context, node string, force bool) {
	_, claimed := n.cluster.claimed(node)
	done, err := n.cluster.revive(ctx, node, force)
	switch {
	case claimed:
	case err != nil:
		n.hooks.Notice(fmt.Sprintf("%s exited on its own and failed to restart: %s", node, err))
	case done:
		n.hooks.Notice(node + " exited on its own and was restarted")
	}
}

// heal follows the end of all faults. It repeats the calls that failed, and waits until each node is ready, except those that are left
// out. It goes on when ctx is cancelled. The error reports what it could not heal.
func (n *Nemesis) heal(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), healTime)
	defer cancel()
	links := n.cluster.links.heal()
	errs := make([]error, len(n.cluster.nodes))
	var all sync.WaitGroup
	for i, node := range n.cluster.nodes {
		all.Go(func() { errs[i] = errors.Join(n.cluster.apply(ctx, node), n.recover(ctx, node)) })
	}
	all.Wait()
	if err := errors.Join(append(errs, links)...); err != nil {
		return fmt.Errorf("the cluster did not recover after the faults: %w", err)
	}
	return nil
}

// recover waits until a node is ready, and restarts it if that takes too long. If a node was alive and became ready only after that,
// recover returns an error, because without the harness the node would have stayed as it was.
func (n *Nemesis) recover(ctx context.Context, node string) error {
	if _, out := n.cluster.leftOutNodes()[node]; out {
		return nil
	}
	hung := ""
	patience, tries := readyTry, readyTries
	if n.hooks.Patience > 0 {
		patience, tries = n.hooks.Patience, 1
	}
	for try := range tries {
		n.revive(ctx, node, false)
		if n.observer.awaitReady(ctx, node, patience) {
			if hung != "" {
				return fmt.Errorf("%s was still not ready %s after the faults were healed (%s), and became ready only after a restart", node, readyTry, hung)
			}
			return nil
		}
		if try < tries-1 {
			if n.target.Alive(node) {
				hung = n.observer.describe(node)
			}
			n.revive(ctx, node, true)
		}
	}
	return fmt.Errorf("%s is not ready: %s", node, n.observer.describe(node))
}

// AwaitLevel waits until all nodes have the same state, but no longer than patience, and records the last sample of each as final. Clients
// must be quiet. It omits the nodes that are left out.
func (n *Nemesis) AwaitLevel(ctx context.Context, patience time.Duration) {
	out := n.LeftOut()
	nodes := slices.DeleteFunc(slices.Clone(n.cluster.nodes), func(node string) bool { return out[node] != "" })
	deadline := time.Now().Add(patience)
	seen := n.observer.look(ctx, nodes...)
	for !level(seen) && time.Now().Before(deadline) && wait.For(ctx, 100*time.Millisecond) {
		seen = n.observer.look(ctx, nodes...)
	}
	if ctx.Err() != nil {
		return // a cancelled sample says nothing about the node
	}
	for _, s := range seen {
		s.sample.Final = true
		if s.err != nil {
			s.sample.Error = s.err.Error()
		}
		n.recorder.Record(history.Event{Process: Prober, Type: history.Probe, Node: s.node, Sample: &s.sample})
	}
}

// level reports whether all nodes are ready and have the same state. Not every sample has a hash.
func level(seen []observation) bool {
	return !slices.ContainsFunc(seen, func(o observation) bool {
		first, s := seen[0].sample, o.sample
		return o.err != nil || !s.Ready || s.Revision != first.Revision || s.Hash != first.Hash && s.Hash != "" && first.Hash != ""
	})
}
