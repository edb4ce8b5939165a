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

	resign := func() {}
	if r.State() == raft.Leader {
		resign = n.startLeading(ctx)
	}
	for {
		n.publishLeader(r)
		select {
		case <-ctx.Done():
			resign()
			return
		case o := <-observations:
			if state, ok := o.Data.(raft.RaftState); ok {
				resign()
				resign = func() {}
				if state == raft.Leader {
					resign = n.startLeading(ctx)
				}
			}
		}
	}
}

// publishLeader publishes the leader that Raft knows now.
func (n *Node) publishLeader(r *raft.Raft) {
	former, _ := n.leaders.View()
	leader := raftnet.Leader(r)
	switch {
	case !n.leaders.Set(string(leader)), string(leader) == n.config.ID:
	case leader != "":
		n.logger.Info("following", "leader", leader, "term", r.CurrentTerm())
	case former.Leader == n.config.ID: // a leader steps down about one election timeout after its last contact with a majority
		n.readiness.leaderLost(time.Now().Add(-n.config.ElectionTimeout))
	default:
		n.readiness.leaderLost(r.LastContact())
	}
}

// startLeading starts this node's work as leader, and returns the function that stops it.
func (n *Node) startLeading(ctx context.Context) (resign func()) {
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
			n.logger.Warn("elected, but not ready to lead", "error", err)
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
	stopReturning := n.returnHeldCommands(ctx)
	defer stopReturning()
	index, err := n.committer.Commit(ctx, fsm.Command{Op: fsm.OpReady})
	if err != nil {
		return err
	}
	var entry raft.Log
	if err := n.stores.Log.GetLog(index, &entry); err != nil {
		return err
	}
	if _, formed := n.machine.Incarnation(n.config.ID); !formed {
		if err := n.commitInitialMembers(ctx); err != nil {
			return err
		}
	}
	start := lineage.Point{Index: index, Term: entry.Term, Leader: crc32.ChecksumIEEE([]byte(n.peers.process))}
	if _, err := n.committer.Commit(ctx, lineage.ClusterCommand(newClusterID(n.memberIncarnations())), lineage.TermCommand(start)); err != nil {
		return err
	}
	// A new or restored cluster has the state machine's default history limit, which large writes could reach before compact first runs.
	if limit := uint64(n.config.HistoryBytes); n.History().Limit() > limit {
		if _, err := n.committer.Commit(ctx, fsm.Command{Op: fsm.OpCompact, HistoryBytes: limit}); err != nil {
			return err
		}
	}
	stopReturning()
	n.lifecycle.lead(&leaderTerm{number: entry.Term, ctx: ctx})
	n.committer.Lead(ctx, entry.Term)
	n.logger.Info("leading", "term", entry.Term)
	n.tasks.Go(func() { n.reconcileMembers(ctx, entry.Term) })
	return nil
}

// returnHeldCommands periodically rejects the commands that are queued for this new leader, until stop is called. Proposers resend only
// those whose caller still waits. On slow disks, abandoned writes would otherwise be committed first, and conflict with their retries.
func (n *Node) returnHeldCommands(ctx context.Context) (stop func()) {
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

// AwaitLeading waits until this node is a ready leader, whose state contains every acknowledged change. The returned context is canceled
// when this node learns that it no longer leads. Another node may lead before that, so work under this context must be safe even if two
// nodes do it. The error is that of ctx, or ErrClosed.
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
