package cluster

import (
	"context"
	"time"

	"github.com/leasehold/leasehold/cluster/tick"
	"github.com/leasehold/leasehold/fsm"
)

// compactInterval is how often the leader checks whether history is old enough to be dropped.
const compactInterval = 5 * time.Second

type revisionSample struct {
	at       time.Time
	revision uint64
}

// compact drops watch history that is older than HistoryAge, until ctx is done. Only the leader proposes compactions, so that all replicas drop the
// same events. Followers also record which revision was current when, so that they can compact as soon as they become leader. Each new leader
// proposes its Config.HistoryBytes as the size limit for all replicas.
func (n *Node) compact(ctx context.Context) {
	period := n.overridable("compactEvery", compactInterval, compactInterval/50)
	var samples []revisionSample
	var lastLimitProposalTerm *leaderTerm // the last term in which this node proposed Config.HistoryBytes
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-tick.Next(period):
			revision := n.State().Revision()
			samples = append(samples, revisionSample{now, revision})
			var compactTo uint64
			for len(samples) > 0 && now.Sub(samples[0].at) > n.config.HistoryAge {
				compactTo = samples[0].revision
				samples = samples[1:]
			}
			term := n.lifecycle.load().term
			if term == nil || compactTo <= n.History().Oldest() && term == lastLimitProposalTerm {
				continue
			}
			command := fsm.Command{Op: fsm.OpCompact, Revision: compactTo, HistoryBytes: uint64(n.config.HistoryBytes)}
			if _, err := n.committer.Commit(term.ctx, command); err != nil {
				n.logger.Warn("failed to compact the watch history", "revision", compactTo, "error", err)
				continue
			}
			lastLimitProposalTerm = term
		}
	}
}
