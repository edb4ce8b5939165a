package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/internal/datadir"
	"github.com/leasehold/leasehold/cluster/internal/lineage"
	"github.com/leasehold/leasehold/cluster/internal/raftnet"
)

// Members that start from older copies of their data directories can elect a leader that lacks committed entries. Two nodes whose
// histories conflict exchange no more Raft traffic or calls, so both logs stay intact, and only the side with a majority serves.

var errDiverged = errors.New("a member was started from an older copy of its data directory, such as a disk image, and acknowledged writes may be missing on either side: " +
	"keep all data directories, and see \"After a rollback\" in docs/operations/backups.md")

// history returns what this node knows to be committed.
func (n *Node) history() lineage.History {
	end := n.appliedBefore
	if index, term := n.machine.Applied(); index >= end.Index {
		end = lineage.Point{Index: index, Term: term}
	}
	return lineage.History{Log: n.stores.Log, End: end}
}

// fullHistory also covers the compacted part of the log. It takes the machine's lock, so appends do not use it.
func (n *Node) fullHistory() lineage.History {
	h := lineage.History{Log: n.stores.Log, End: n.appliedBefore, Terms: lineage.TermsOf(n.machine)}
	if h.Terms.Applied.Index >= h.End.Index {
		h.End = h.Terms.Applied
	}
	return h
}

// compareHistory completes the comparison that the sender of an answer has begun, and acts on the result.
func (n *Node) compareHistory(answer joinAnswer) lineage.Relation {
	relation := max(answer.Relation, n.fullHistory().Compare(answer.Committed))
	switch {
	case relation == lineage.Shared: // its current data directory is back
		n.reconcile(answer.ID)
		return relation
	case relation == lineage.Conflict:
		n.diverge(answer.ID, answer.Incarnation)
	case n.divergedFrom(answer.ID) == nil:
		return relation
	}
	// After a rollback past a membership change, each side can have a majority. The one with fewer voters yields; if equal, both do.
	if own := n.voterNames(); len(answer.Voters) >= len(own) && !slices.Equal(answer.Voters, own) {
		n.suspend(divergedError(answer.ID))
	}
	return lineage.Conflict
}

func (n *Node) diverge(id, incarnation string) {
	incarnation = cmp.Or(incarnation, n.lastMeeting(id).incarnation, n.incarnationOf(id))
	n.peers.mu.Lock()
	_, known := n.peers.diverged[id]
	n.peers.diverged[id] = incarnation
	n.peers.mu.Unlock()
	if !known {
		signal(n.peers.changed)
		n.logger.Error("disconnected from a member", "reason", divergedError(id), "applied", n.history().End.Index)
	}
}

func (n *Node) reconcile(id string) {
	n.peers.mu.Lock()
	defer n.peers.mu.Unlock()
	if _, known := n.peers.diverged[id]; known {
		delete(n.peers.diverged, id)
		signal(n.peers.changed)
	}
}

// divergedFrom returns an error if a peer's history conflicts with this node's.
func (n *Node) divergedFrom(id string) error {
	n.peers.mu.Lock()
	defer n.peers.mu.Unlock()
	if _, diverged := n.peers.diverged[id]; diverged {
		return divergedError(id)
	}
	return nil
}

// conflicts returns the members whose history conflicts with this node's.
func (n *Node) conflicts() []string {
	n.peers.mu.Lock()
	ids := slices.Sorted(maps.Keys(n.peers.diverged))
	n.peers.mu.Unlock()
	return slices.DeleteFunc(ids, func(id string) bool { return !n.configured(id) })
}

// divergence returns an error if any member's does.
func (n *Node) divergence() error {
	if ids := n.conflicts(); len(ids) > 0 {
		return divergedError(strings.Join(ids, ", "))
	}
	return nil
}

func divergedError(id string) error {
	return fmt.Errorf("the committed log conflicts with that of %s: %w", id, errDiverged)
}

// screen implements raftnet.Transport.Screen.
func (n *Node) screen(call raft.WithRPCHeader, currentTerm func() uint64) error {
	from := string(call.GetRPCHeader().ID)
	// The history is read before the term: only a leader of that term or a later one must have all of it.
	history := n.history()
	switch req := call.(type) {
	case *raft.AppendEntriesRequest:
		if req.Term >= currentTerm() && history.Contradicts(req) {
			n.diverge(from, "")
		}
	case *raft.InstallSnapshotRequest:
		// Only the sender can tell whether its snapshot contains this node's history. Versions up to v0.3.1 cannot, and name no process.
		if sender := n.lastMeeting(from); history.End.Index > 0 && sender.process != "" {
			n.probe(n.ctx, from, sender.incarnation, n.addresses.of(from))
		}
		if history.Compare(lineage.Point{Index: req.LastLogIndex, Term: req.LastLogTerm}) == lineage.Conflict {
			n.diverge(from, "")
		}
	case *raft.RequestPreVoteRequest:
		return cmp.Or(n.divergedFrom(from), n.lacksCommitted(lineage.Point{Index: req.LastLogIndex, Term: req.LastLogTerm}))
	case *raft.RequestVoteRequest:
		return cmp.Or(n.divergedFrom(from), n.lacksCommitted(lineage.Point{Index: req.LastLogIndex, Term: req.LastLogTerm}))
	}
	return n.divergedFrom(from)
}

// lacksCommitted returns an error if a candidate lacks an entry that another member has just reported as committed, and that this node
// has not applied either. Such a candidate can win only with votes of members that were rolled back.
func (n *Node) lacksCommitted(logEnd lineage.Point) error {
	if logEnd.Index == 0 || logEnd.Before(n.history().End) { // Raft rejects it, and tells it the term
		return nil
	}
	n.peers.mu.Lock()
	defer n.peers.mu.Unlock()
	for id, m := range n.peers.met {
		if _, diverged := n.peers.diverged[id]; !diverged && logEnd.Before(m.committed) && time.Since(m.at) < n.evidenceLasts() {
			err := fmt.Errorf("a candidate lacks entry %d, which %s has applied; if this persists, %w", m.committed.Index, id, errDiverged)
			n.peers.obstacle.set(err, n.evidenceLasts())
			return err
		}
	}
	return nil
}

// appliedEvery is the least time between two writes of the applied index.
const appliedEvery = 100 * time.Millisecond

// keepApplied writes the applied index to the data directory, until ctx ends. A failed write only leaves an earlier index there.
func (n *Node) keepApplied(ctx context.Context) {
	for kept := n.appliedBefore.Index; ; {
		stopping := n.machine.WaitIndex(ctx, kept+1) != nil || ctx.Err() != nil
		if applied := n.fullHistory().End; applied.Index > kept {
			kept = applied.Index
			if err := datadir.WriteApplied(n.config.Dir, n.config.Incarnation, applied); err != nil {
				n.logger.Debug("failed to store the applied index", "error", err)
			}
		}
		if stopping {
			return
		}
		select {
		case <-ctx.Done():
		case <-time.After(appliedEvery):
		}
	}
}

// screenedTransport sends no log and no vote request to a member that has diverged, and reports a follower that was rolled back.
type screenedTransport struct {
	raftnet.Inner
	node *Node

	mu   sync.Mutex // guards held
	held map[raft.ServerID]heldLog
}

// heldLog says up to which index a follower has acknowledged committed entries.
type heldLog struct {
	incarnation string
	index       uint64
}

func (t *screenedTransport) AppendEntries(id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if err := t.node.divergedFrom(string(id)); err != nil {
		return err
	}
	incarnation := t.node.lastMeeting(string(id)).incarnation
	t.mu.Lock()
	before := t.held[id]
	t.mu.Unlock()
	if err := t.Inner.AppendEntries(id, to, req, resp); err != nil {
		return err
	}
	t.mu.Lock()
	lost := resp.LastLog < before.index && t.held[id] == before
	if lost {
		delete(t.held, id)
	} else if resp.Success && req.LeaderCommitIndex > 0 {
		t.held[id] = heldLog{incarnation, req.LeaderCommitIndex}
	}
	t.mu.Unlock()
	if lost && before.incarnation == t.node.incarnationOf(string(id)) {
		t.node.transport.Forget(id)
		t.node.logger.Warn("a member was started from an older copy of its data directory, or its disk lost writes; sending the missing entries again",
			"member", id, "acknowledged", before.index, "has", resp.LastLog)
	}
	return nil
}

func (t *screenedTransport) InstallSnapshot(id raft.ServerID, to raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	if err := t.node.divergedFrom(string(id)); err != nil {
		return err
	}
	return t.Inner.InstallSnapshot(id, to, req, resp, data)
}

func (t *screenedTransport) RequestVote(id raft.ServerID, to raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if err := t.node.divergedFrom(string(id)); err != nil {
		return err
	}
	return t.Inner.RequestVote(id, to, req, resp)
}
