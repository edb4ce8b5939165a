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

// follow publishes the leader that Raft reports, until ctx ends. When this node is elected, follow starts its work as leader.
func (n *Node) follow(ctx context.Context, r *raft.Raft) {
	news := make(chan raft.Observation, 1024)
	observer := raft.NewObserver(news, false, func(o *raft.Observation) bool {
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
		resign = n.elected(ctx)
	}
	for {
		n.publishLeader(r)
		select {
		case <-ctx.Done():
			resign()
			return
		case o := <-news:
			if state, ok := o.Data.(raft.RaftState); ok {
				resign()
				resign = func() {}
				if state == raft.Leader {
					resign = n.elected(ctx)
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
	case former.Leader == n.config.ID: // a leader resigns about one election timeout after its last contact
		n.readiness.loseLeader(time.Now().Add(-n.config.ElectionTimeout))
	default:
		n.readiness.loseLeader(r.LastContact())
	}
}

// elected starts this node's work as leader and returns the function that ends it.
func (n *Node) elected(ctx context.Context) (resign func()) {
	ctx, cancel := context.WithCancel(ctx)
	n.committer.Hold()
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			err := n.lead(ctx)
			if err == nil {
				return
			}
			n.logger.Warn("elected, but not ready to lead", "error", err)
			select {
			case <-ctx.Done():
			case <-time.After(5 * pause):
			}
		}
	}()
	return func() {
		cancel()
		<-done
		n.life.resign()
		n.committer.Refuse()
	}
}

// lead makes this node ready to lead. First a command of its own must be applied here: until then, acknowledged entries
// of earlier terms may be missing from the machine. Then the members of a new cluster must be recorded: until then, no
// other commands may be in the log.
func (n *Node) lead(ctx context.Context) error {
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
		if err := n.form(ctx); err != nil {
			return err
		}
	}
	start := lineage.Point{Index: index, Term: entry.Term, Leader: crc32.ChecksumIEEE([]byte(n.peers.process))}
	if _, err := n.committer.Commit(ctx, lineage.ClusterCommand(newClusterID(n.roster())), lineage.TermCommand(start)); err != nil {
		return err
	}
	// A new or restored cluster has the machine's default, which large writes would fill before compact first runs.
	if limit := uint64(n.config.HistoryBytes); n.History().Limit() > limit {
		if _, err := n.committer.Commit(ctx, fsm.Command{Op: fsm.OpCompact, HistoryBytes: limit}); err != nil {
			return err
		}
	}
	stopReturning()
	n.life.lead(&term{number: entry.Term, ctx: ctx})
	n.committer.Lead(ctx, entry.Term)
	n.logger.Info("leading", "term", entry.Term)
	n.tasks.Go(func() { n.keepMembers(ctx, entry.Term) })
	return nil
}

// returnHeldCommands regularly returns the commands that wait for this new leader to their proposers, until stop is called. Those resend
// only what a caller still waits for. On slow disks, abandoned writes would otherwise be committed first, and conflict with their retries.
func (n *Node) returnHeldCommands(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var returning sync.WaitGroup
	returning.Go(func() {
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
		returning.Wait()
	}
}

// AwaitLeading waits until this node leads and is ready, so that its state holds every acknowledged change. The
// returned context ends when this node learns that it no longer leads. Another node may lead before that, so work under
// this context must be safe even if two nodes do it. The error is that of ctx, or ErrClosed.
func (n *Node) AwaitLeading(ctx context.Context) (context.Context, error) {
	for {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		stage := n.life.now()
		if t := stage.term; t != nil && t.ctx.Err() == nil {
			return t.ctx, nil
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-n.ctx.Done():
			return nil, ErrClosed
		case <-stage.over:
		}
	}
}
