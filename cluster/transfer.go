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
	errNoTarget = errors.New("no eligible voter is reachable and up to date")
	errNotTaken = errors.New("the voter has not taken over in time")
)

// TransferLeadership makes another voter the leader: `to`, or any voter that has caught up if `to` is empty. It works
// on every node, which passes the request on to the leader. It returns the new leader as this node knows it. If `to`
// leads already, nothing is done.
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
	former, _ := n.leaders.View()
	r := n.core()
	switch {
	case n.ctx.Err() != nil:
		return "", ErrClosed
	case former.Leader == "" || r == nil:
		return "", fmt.Errorf("%w: %w", ErrUnavailable, errNoLeader)
	case former.Leader == to:
		return to, nil
	case to != "" && !slices.Contains(raftnet.Voters(r), raft.ServerID(to)):
		return "", fmt.Errorf("%s: %w", to, ErrNotVoter)
	}
	if former.Leader == n.config.ID {
		err = n.transfer(ctx, to)
	} else {
		err = n.links.transfer(ctx, former.Leader, to)
	}
	switch {
	case isNotApplied(err):
		return "", fmt.Errorf("%w: %w", ErrUnavailable, err)
	case err != nil:
		return "", fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
	}
	return n.successor(ctx, former, to)
}

// transfer gives this node's leadership to another voter (Ongaro's dissertation, 3.10) and waits until this node has lost it. The error
// wraps errNotApplied if no transfer was begun, and errUncertain if this node may still lose the leadership.
//
// The library's own transfer gives up too early on slow disks. After that, the next one can block for ever, and Raft then accepts no
// commands in any later term (raft.go, leadershipTransfer).
func (n *Node) transfer(ctx context.Context, to string) error {
	r := n.core()
	if r == nil || r.State() != raft.Leader {
		return fmt.Errorf("%w: %w", errNotApplied, errNotLeader)
	}
	term := r.CurrentTerm()
	target, err := n.transferTarget(ctx, r, to)
	if err != nil {
		return fmt.Errorf("%w: %w", errNotApplied, err)
	}
	if n.transferring.Swap(true) { // a second request could depose the voter that the first makes the leader
		return n.awaitStepDown(ctx, r, raft.ErrLeadershipTransferInProgress)
	}
	defer n.transferring.Store(false)
	defer n.committer.Pause()()
	if err := n.awaitWholeLog(ctx, r, target, term); err != nil {
		return fmt.Errorf("%w: %w", errNotApplied, err)
	}
	n.transport.AskToLead(target)
	return n.awaitStepDown(ctx, r, errNotTaken)
}

// awaitWholeLog returns nil once no entry is in flight and target has the whole log of this leader of term.
func (n *Node) awaitWholeLog(ctx context.Context, r *raft.Raft, target raft.ServerID, term uint64) error {
	ctx, cancel := context.WithTimeout(ctx, n.config.ElectionTimeout+2*n.disk.pace().slow)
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

// awaitStepDown returns nil once this node has lost the leadership. Otherwise it wraps err in errUncertain: a request to take over
// cannot be recalled, and may still arrive.
func (n *Node) awaitStepDown(ctx context.Context, r *raft.Raft, err error) error {
	late := time.NewTimer(2 * n.config.ElectionTimeout)
	defer late.Stop()
	for {
		_, changed := n.leaders.View()
		if r.State() != raft.Leader {
			return nil
		}
		select {
		case <-changed:
		case <-late.C:
			if !n.transport.Electing() {
				return fmt.Errorf("%w: %w", errUncertain, err)
			}
			late.Reset(n.config.ElectionTimeout)
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", errUncertain, err)
		}
	}
}

// transferTarget returns the voter to which the leadership goes: `to`, or any voter if `to` is empty. That voter has answered
// since the call, and holds every entry that was committed by then. Writes continue during this wait.
func (n *Node) transferTarget(ctx context.Context, r *raft.Raft, to string) (raft.ServerID, error) {
	term, start, committed := r.CurrentTerm(), n.transport.Now(), r.CommitIndex()
	patience := time.NewTimer(n.config.ElectionTimeout)
	defer patience.Stop()
	n.committer.Probe()
	for {
		acked := n.transport.AckChanged()
		answered := n.transport.AnsweredSince(term, start)
		for _, id := range raftnet.Voters(r) {
			if (to == "" || to == string(id)) && answered[id] && n.transport.Holds(id, term, committed) {
				return id, nil
			}
		}
		select {
		case <-acked:
		case <-patience.C:
			return "", errNoTarget
		case <-ctx.Done():
			return "", ctx.Err()
		}
	}
}

// successor waits until this node knows the leader that follows former, and returns its ID.
func (n *Node) successor(ctx context.Context, former leaderview.View, to string) (leader string, err error) {
	for {
		current, changed := n.leaders.View()
		switch {
		case current.Epoch == former.Epoch || current.Leader == "":
		case current.Leader == former.Leader:
			return "", fmt.Errorf("%w: %s was elected again", ErrUnavailable, current.Leader)
		case to != "" && current.Leader != to:
			return "", fmt.Errorf("%w: %s was elected, not %s", ErrUnavailable, current.Leader, to)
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

// handOver gives the leadership to another voter, if this node leads and there is another. It returns once this node has lost the
// leadership or the transfer has failed.
func (n *Node) handOver(ctx context.Context) {
	if ctx.Err() != nil || !n.leadsOthers() {
		return
	}
	if err := n.transfer(ctx, ""); err != nil && ctx.Err() == nil && !errors.Is(err, errNotLeader) {
		n.logger.Warn("leadership transfer failed; the other members will elect a leader", "error", err)
	}
}
