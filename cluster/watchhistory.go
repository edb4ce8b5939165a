package cluster

import (
	"context"
	"time"

	"github.com/leasehold/leasehold/fsm"
)

// compactEvery is how often the leader checks whether history is old enough to be dropped.
const compactEvery = 5 * time.Second

// sample is the revision that the state had at some time.
type sample struct {
	at       time.Time
	revision uint64
}

// compact drops history by age until ctx ends. Every node keeps samples, so that a new leader can go on at once. Only
// the leader proposes, so that all replicas drop the same history. The machine enforces the limit in bytes, which each
// new leader proposes once.
func (n *Node) compact(ctx context.Context) {
	ticker := time.NewTicker(n.varied("compactEvery", compactEvery, compactEvery/50))
	defer ticker.Stop()
	var samples []sample
	var limited *term // the last term in which this node proposed the limit in bytes
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-ticker.C:
			revision := n.State().Revision()
			samples = append(samples, sample{now, revision})
			var aged uint64
			for len(samples) > 0 && now.Sub(samples[0].at) > n.config.HistoryAge {
				aged = samples[0].revision
				samples = samples[1:]
			}
			term := n.life.now().term
			if term == nil || aged <= n.History().Oldest() && term == limited {
				continue
			}
			command := fsm.Command{Op: fsm.OpCompact, Revision: aged, HistoryBytes: uint64(n.config.HistoryBytes)}
			if _, err := n.committer.Commit(term.ctx, command); err != nil {
				n.logger.Warn("history was not compacted", "revision", aged, "error", err)
				continue
			}
			limited = term
		}
	}
}
