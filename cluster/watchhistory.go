package cluster

import (
	"context"
	"time"

	"github.com/leasehold/leasehold/fsm"
)

// compactEvery is how often the leader checks whether history is old enough to be dropped.
const compactEvery = 5 * time.Second

// revisionSample is the revision that the state had at some time.
type revisionSample struct {
	at       time.Time
	revision uint64
}

// compact drops history by age until ctx is done. Every node samples its revision, so that a new leader can continue at once. Only the leader
// proposes compactions, so that all replicas drop the same history. The state machine enforces the size limit, which each new leader proposes once.
func (n *Node) compact(ctx context.Context) {
	ticker := time.NewTicker(n.varied("compactEvery", compactEvery, compactEvery/50))
	defer ticker.Stop()
	var samples []revisionSample
	var limitProposedIn *leaderTerm // the last term in which this node proposed the limit in bytes
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-ticker.C:
			revision := n.State().Revision()
			samples = append(samples, revisionSample{now, revision})
			var compactTo uint64
			for len(samples) > 0 && now.Sub(samples[0].at) > n.config.HistoryAge {
				compactTo = samples[0].revision
				samples = samples[1:]
			}
			term := n.lifecycle.load().term
			if term == nil || compactTo <= n.History().Oldest() && term == limitProposedIn {
				continue
			}
			command := fsm.Command{Op: fsm.OpCompact, Revision: compactTo, HistoryBytes: uint64(n.config.HistoryBytes)}
			if _, err := n.committer.Commit(term.ctx, command); err != nil {
				n.logger.Warn("failed to compact the watch history", "revision", compactTo, "error", err)
				continue
			}
			limitProposedIn = term
		}
	}
}
