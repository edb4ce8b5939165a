package cluster

import (
	"context"
	"hash/crc32"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/internal/lineage"
	"github.com/leasehold/leasehold/cluster/internal/raftnet"
	"github.com/leasehold/leasehold/fsm"
)

// trackLeader publishes each leader that Raft reports, until ctx is done. It also starts and stops this node's own work as leader.
func (n *Node) trackLeader(ctx context.Context, r *raft.Raft) {
	observations := make(chan raft.Observation, 1024)
	observer := raft.NewObserver(observations, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.RaftState, raft.LeaderObservation:
			return true
		}
		return false
	})
	r.RegisterObserver(observer)
	defer r.DeregisterObserver(observer)

	stopLeading := func() {}
	if r.State() == raft.Leader {
		stopLeading = n.startLeading(ctx)
	}
	for {
		n.publishLeader(r)
		select {
		case <-ctx.Done():
			stopLeading()
			return
		case o := <-observations:
			if state, ok := o.Data.(raft.RaftState); ok {
				stopLeading()
				stopLeading = func() {}
				if state == raft.Leader {
					stopLeading = n.startLeading(ctx)
				}
			}
		}
	}
}

// publishLeader copies Raft's current leader to n.leaders, and notifies the readiness check if the leader was lost.
func (n *Node) publishLeader(r *raft.Raft) {
	previous, _ := n.leaders.View()
	leader := raftnet.Leader(r)
	switch {
	case !n.leaders.Set(string(leader)), string(leader) == n.config.ID:
	case leader != "":
		n.logger.Info("following", "leader", leader, "term", r.CurrentTerm())
	case previous.Leader == n.config.ID: // this node stepped down, so it last reached a majority about one election timeout ago
		n.readiness.leaderLost(time.Now().Add(-n.config.ElectionTimeout))
	default:
		n.readiness.leaderLost(r.LastContact())
	}
}

// startLeading starts this node's work as leader, and returns the function that stops it.
func (n *Node) startLeading(ctx context.Context) (stopLeading func()) {
	ctx, cancel := context.WithCancel(ctx)
	n.committer.Hold()
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			err := n.prepareToLead(ctx)
			if err == nil {
				return
			}
			n.logger.Warn("elected leader, but failed to commit the first entries of the term; retrying", "error", err)
			select {
			case <-ctx.Done():
			case <-time.After(5 * retryPause):
			}
		}
	}()
	return func() {
		cancel()
		<-done
		n.lifecycle.resign()
		n.committer.Refuse()
	}
}

// prepareToLead makes a newly elected leader ready for proposals. It first applies a command of its own term, because until then the state
// machine may lack acknowledged entries of earlier terms. In a new cluster it then commits the members, which must precede all other commands.
func (n *Node) prepareToLead(ctx context.Context) error {
	stopRejectingCommands := n.rejectQueuedCommands(ctx)
	defer stopRejectingCommands()
	index, err := n.committer.Commit(ctx, fsm.Command{Op: fsm.OpReady})
	if err != nil {
		return err
	}
	var entry raft.Log
	if err := n.stores.Log.GetLog(index, &entry); err != nil {
		return err
	}
	if _, membersCommitted := n.machine.Incarnation(n.config.ID); !membersCommitted {
		if err := n.commitInitialMembers(ctx); err != nil {
			return err
		}
	}
	termStart := lineage.Point{Index: index, Term: entry.Term, Leader: crc32.ChecksumIEEE([]byte(n.peers.processID))}
	if _, err := n.committer.Commit(ctx, lineage.ClusterCommand(newClusterID(n.memberDataDirIDs())), lineage.TermCommand(termStart)); err != nil {
		return err
	}
	// Lower the watch history's size limit now: a new or restored cluster starts with the default limit, and large writes could grow
	// the history to that size before the first periodic compaction.
	if limit := uint64(n.config.HistoryBytes); n.History().Limit() > limit {
		if _, err := n.committer.Commit(ctx, fsm.Command{Op: fsm.OpCompact, HistoryBytes: limit}); err != nil {
			return err
		}
	}
	stopRejectingCommands()
	n.lifecycle.lead(&leaderTerm{number: entry.Term, ctx: ctx})
	n.committer.Lead(ctx, entry.Term)
	n.logger.Info("leading", "term", entry.Term)
	n.tasks.Go(func() { n.reconcileMembers(ctx, entry.Term) })
	return nil
}

// rejectQueuedCommands runs while a new leader is not yet ready. It periodically rejects all queued commands, until stop is called. The proposers then
// resend only the commands whose clients are still waiting. Otherwise a write that its client has given up on could be committed much later, and make
// the client's retry fail.
func (n *Node) rejectQueuedCommands(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(n.timing.SlowSync):
				n.committer.Refuse()
				n.committer.Hold()
			}
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}

// AwaitLeading waits until this node is the leader and has applied every acknowledged change. The returned context is canceled when this
// node learns that it no longer leads. Another node may be elected before that, so work under this context must be safe even if two nodes
// do it at once. AwaitLeading fails with ctx.Err(), or with ErrClosed if the node stops.
func (n *Node) AwaitLeading(ctx context.Context) (context.Context, error) {
	for {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		state := n.lifecycle.load()
		if t := state.term; t != nil && t.ctx.Err() == nil {
			return t.ctx, nil
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-n.ctx.Done():
			return nil, ErrClosed
		case <-state.superseded:
		}
	}
}
