package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/internal/leaderview"
	"github.com/leasehold/leasehold/cluster/internal/raftnet"
)

var (
	errNoTarget        = errors.New("no eligible voter is reachable and up to date")
	errTransferTimeout = errors.New("the target voter did not become leader in time")
)

// TransferLeadership makes the voter `to` the leader, or any voter that has caught up if `to` is empty, and returns the new leader's ID.
// Followers forward the request to the leader. If `to` is already the leader, nothing is done.
//
// Errors: ErrNotVoter, ErrUnavailable (no leader is known, or the transfer did not happen), ErrClosed,
// ErrUnknownOutcome (the transfer may still happen).
func (n *Node) TransferLeadership(ctx context.Context, to string) (leader string, err error) {
	leader, err = n.transferLeadership(ctx, to)
	if err != nil {
		return "", fmt.Errorf("transfer leadership: %w", err)
	}
	return leader, nil
}

func (n *Node) transferLeadership(ctx context.Context, to string) (leader string, err error) {
	oldView, _ := n.leaders.View()
	r := n.raft()
	switch {
	case n.ctx.Err() != nil:
		return "", ErrClosed
	case oldView.Leader == "" || r == nil:
		return "", fmt.Errorf("%.0w%w; try again after the election", ErrUnavailable, errNoLeader)
	case oldView.Leader == to:
		return to, nil
	case to != "" && !slices.Contains(raftnet.Voters(r), raft.ServerID(to)):
		return "", fmt.Errorf("%s: %w", to, ErrNotVoter)
	}
	if oldView.Leader == n.config.ID {
		err = n.transfer(ctx, to)
	} else {
		err = n.client.transfer(ctx, oldView.Leader, to)
	}
	switch {
	case isNotApplied(err):
		return "", fmt.Errorf("%.0w%w", ErrUnavailable, err)
	case err != nil:
		return "", fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
	}
	return n.awaitNewLeader(ctx, oldView, to)
}

// transfer passes this node's leadership to another voter (Ongaro's dissertation, 3.10) and waits until this node has stepped down. The
// error wraps errNotApplied if no transfer was started, and errUncertain if this node may still lose leadership.
//
// It avoids hashicorp/raft's LeadershipTransfer, which times out too early on slow disks. After such a timeout, the next LeadershipTransfer
// can block forever, and Raft then accepts no commands in any later term (see leadershipTransfer in the library's raft.go).
func (n *Node) transfer(ctx context.Context, to string) error {
	r := n.raft()
	if r == nil || r.State() != raft.Leader {
		return fmt.Errorf("%w: %w", errNotApplied, errNotLeader)
	}
	term := r.CurrentTerm()
	target, err := n.transferTarget(ctx, r, to)
	if err != nil {
		return fmt.Errorf("%w: %w", errNotApplied, err)
	}
	if n.transferring.Swap(true) { // a transfer is already running: wait for it, because a second one could depose the new leader
		return n.awaitStepDown(ctx, r, raft.ErrLeadershipTransferInProgress)
	}
	defer n.transferring.Store(false)
	defer n.committer.Pause()()
	if err := n.awaitTargetCaughtUp(ctx, r, target, term); err != nil {
		return fmt.Errorf("%w: %w", errNotApplied, err)
	}
	n.transport.AskToLead(target)
	return n.awaitStepDown(ctx, r, errTransferTimeout)
}

// awaitTargetCaughtUp returns nil once no entry is in flight and target has this leader's whole log. It fails if this node no longer leads in term.
func (n *Node) awaitTargetCaughtUp(ctx context.Context, r *raft.Raft, target raft.ServerID, term uint64) error {
	ctx, cancel := context.WithTimeout(ctx, n.config.ElectionTimeout+2*n.disk.latency().lastSlowWrite)
	defer cancel()
	for r.State() == raft.Leader && r.CurrentTerm() == term {
		if n.committer.Idle() && n.transport.Holds(target, term, r.LastIndex()) {
			return nil
		}
		select {
		case <-time.After(time.Millisecond):
		case <-ctx.Done():
			return errNoTarget
		}
	}
	return errNotLeader
}

// awaitStepDown returns nil once this node has lost leadership. On a timeout it wraps err in errUncertain: the TimeoutNow request, which
// tells the target to start an election, cannot be canceled and may still arrive.
func (n *Node) awaitStepDown(ctx context.Context, r *raft.Raft, err error) error {
	timer := time.NewTimer(2 * n.config.ElectionTimeout)
	defer timer.Stop()
	for {
		_, changed := n.leaders.View()
		if r.State() != raft.Leader {
			return nil
		}
		select {
		case <-changed:
		case <-timer.C:
			if !n.transport.Electing() {
				return fmt.Errorf("%w: %w", errUncertain, err)
			}
			timer.Reset(n.config.ElectionTimeout)
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", errUncertain, err)
		}
	}
}

// transferTarget waits for a voter that can take over: `to`, or any voter if `to` is empty. The voter must respond after transferTarget is
// called, and have every entry that was committed before the call. Writes continue during this wait.
func (n *Node) transferTarget(ctx context.Context, r *raft.Raft, to string) (raft.ServerID, error) {
	term, start, committed := r.CurrentTerm(), n.transport.Now(), r.CommitIndex()
	timeout := time.NewTimer(n.config.ElectionTimeout)
	defer timeout.Stop()
	n.committer.Probe()
	for {
		acked := n.transport.AckChanged()
		responded := n.transport.AnsweredSince(term, start)
		for _, id := range raftnet.Voters(r) {
			if (to == "" || to == string(id)) && responded[id] && n.transport.Holds(id, term, committed) {
				return id, nil
			}
		}
		select {
		case <-acked:
		case <-timeout.C:
			return "", errNoTarget
		case <-ctx.Done():
			return "", ctx.Err()
		}
	}
}

// awaitNewLeader waits until this node knows the leader that was elected after oldView, and returns its ID.
func (n *Node) awaitNewLeader(ctx context.Context, oldView leaderview.View, to string) (leader string, err error) {
	for {
		current, changed := n.leaders.View()
		switch {
		case current.Epoch == oldView.Epoch || current.Leader == "":
		case current.Leader == oldView.Leader:
			return "", fmt.Errorf("%.0w%s was re-elected, so the leader did not change; try again", ErrUnavailable, current.Leader)
		case to != "" && current.Leader != to:
			return "", fmt.Errorf("%.0w%s won the election instead of %s; try again", ErrUnavailable, current.Leader, to)
		default:
			return current.Leader, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return "", fmt.Errorf("%w: the leader stepped down, and the new leader is not known yet", ErrUnknownOutcome)
		case <-n.ctx.Done():
			return "", ErrClosed
		}
	}
}

// handOverLeadership transfers leadership if this node leads and there is another voter. It blocks until this node steps down or the transfer fails.
func (n *Node) handOverLeadership(ctx context.Context) {
	if ctx.Err() != nil || !n.isLeaderWithPeers() {
		return
	}
	if err := n.transfer(ctx, ""); err != nil && ctx.Err() == nil && !errors.Is(err, errNotLeader) {
		n.logger.Warn("leadership transfer failed; the other members will elect a leader", "error", err)
	}
}
