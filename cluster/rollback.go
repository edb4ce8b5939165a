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
	"github.com/leasehold/leasehold/cluster/internal/trust"
)

// Members that start from older copies of their data directories can elect a leader that lacks committed entries. Two nodes whose
// histories conflict exchange no more Raft traffic or calls, so both logs stay intact, and only the side with a majority serves.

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

// compareHistory completes the comparison that the sender of an answer has begun, acts on the result, and reports a conflict.
func (p *peers) compareHistory(answer response) (conflict bool) {
	relation := max(answer.Relation, p.node.fullHistory().Compare(answer.Committed))
	if relation == lineage.Conflict {
		p.diverge(answer.ID, answer.Incarnation)
	}
	agreement := trust.Agree(relation, p.DivergedFrom(answer.ID) != nil, p.node.voterNames(), answer.Voters)
	switch agreement {
	case trust.Agreed:
		p.Reconcile(answer.ID)
	case trust.Outvoted:
		p.suspend(trust.ConflictWith(answer.ID))
	}
	return agreement == trust.Diverged || agreement == trust.Outvoted
}

func (p *peers) diverge(id, incarnation string) {
	if p.Diverge(id, cmp.Or(incarnation, p.LastContact(id).Incarnation, p.node.incarnationOf(id))) {
		p.node.logger.Error("disconnected from a member", "reason", trust.ConflictWith(id), "applied", p.node.history().End.Index)
	}
}

// conflicts returns the members whose history conflicts with this node's.
func (p *peers) conflicts() []string {
	ids := slices.Sorted(maps.Keys(p.Record().Diverged))
	return slices.DeleteFunc(ids, func(id string) bool { return !p.node.configured(id) })
}

// divergence returns an error if any member's does.
func (p *peers) divergence() error {
	if ids := p.conflicts(); len(ids) > 0 {
		return trust.ConflictWith(strings.Join(ids, ", "))
	}
	return nil
}

// abstention returns an error while this node must stay out of elections.
func (p *peers) abstention() error {
	if p.Record().Abstains(logEnd(p.node.core())) {
		return trust.ErrAbstains
	}
	return nil
}

// reportedLogEnd returns the entry by which a recovery compares this node's log. For a reverted leader that is the last one applied:
// its later entries may have taken the place of acknowledged ones.
func (p *peers) reportedLogEnd() (end lineage.Point, reverted bool) {
	if end = logEnd(p.node.core()); !p.Record().Abstains(end) {
		return end, false
	}
	return p.node.history().End, true
}

// screen implements raftnet.Transport.Screen.
func (p *peers) screen(call raft.WithRPCHeader, currentTerm func() uint64) error {
	n, from := p.node, string(call.GetRPCHeader().ID)
	// The history is read before the term: only a leader of that term or a later one must have all of it.
	history := n.history()
	switch req := call.(type) {
	case *raft.AppendEntriesRequest:
		if req.Term >= currentTerm() && history.Contradicts(req) {
			p.diverge(from, "")
		}
		if req.Term >= currentTerm() && history.Compare(raftnet.Previous(req)) == lineage.Conflict { // the transport rejects the append
			p.EndAbstention()
		}
	case *raft.InstallSnapshotRequest:
		// Only the sender can tell whether its snapshot contains this node's history. Versions up to v0.3.1 cannot, and name no process.
		if sender := p.LastContact(from); history.End.Index > 0 && sender.Process != "" {
			ctx, cancel := context.WithTimeout(n.ctx, TimingOf(n.config.ElectionTimeout).Call) // the sender's call must not time out meanwhile
			n.prober.probe(ctx, from, sender.Incarnation, n.addresses.of(from))
			cancel()
		}
		if history.Compare(lineage.Point{Index: req.LastLogIndex, Term: req.LastLogTerm}) == lineage.Conflict {
			p.diverge(from, "")
		}
	case *raft.RequestPreVoteRequest:
		return cmp.Or(p.Disconnected(from), p.abstention(), p.checkCandidate(lineage.Point{Index: req.LastLogIndex, Term: req.LastLogTerm}))
	case *raft.RequestVoteRequest:
		return cmp.Or(p.Disconnected(from), p.abstention(), p.checkCandidate(lineage.Point{Index: req.LastLogIndex, Term: req.LastLogTerm}))
	}
	return p.Disconnected(from)
}

// checkCandidate returns an error if a candidate lacks an entry that another member has applied, but this node has not.
func (p *peers) checkCandidate(candidate lineage.Point) error {
	n := p.node
	if candidate.Index == 0 || candidate.Before(n.history().End) { // Raft rejects it, and tells it the term
		return nil
	}
	recent := p.Recent()
	recent[n.config.ID] = trust.Contact{LogEnd: logEnd(n.core()), At: time.Now()}
	err := trust.CheckCandidate(candidate, recent, voterIDs(n.servers()))
	if err != nil && !errors.Is(err, trust.ErrCandidateBehind) {
		p.Obstacle.Set(err)
	}
	return err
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
	if err := t.node.peers.Disconnected(string(id)); err != nil {
		return err
	}
	incarnation := t.node.peers.LastContact(string(id)).Incarnation
	t.mu.Lock()
	before := t.held[id]
	t.mu.Unlock()
	if err := t.Inner.AppendEntries(id, to, req, resp); err != nil {
		if raftnet.Disputed(err) { // neither entry need be committed, so probes may find no conflict
			t.node.peers.Obstacle.Set(fmt.Errorf("%s says: %w: if this persists, see \"After a revert to a disk image\" in docs/reference/disk-images.md", id, err))
		}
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
	if err := t.node.peers.Disconnected(string(id)); err != nil {
		return err
	}
	return t.Inner.InstallSnapshot(id, to, req, resp, data)
}

func (t *screenedTransport) RequestVote(id raft.ServerID, to raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if err := cmp.Or(t.node.peers.Disconnected(string(id)), t.node.peers.abstention()); err != nil {
		return err
	}
	return t.Inner.RequestVote(id, to, req, resp)
}

func (t *screenedTransport) RequestPreVote(id raft.ServerID, to raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if err := cmp.Or(t.node.peers.Replaced(), t.node.peers.abstention()); err != nil {
		return err
	}
	return t.Inner.RequestPreVote(id, to, req, resp)
}
