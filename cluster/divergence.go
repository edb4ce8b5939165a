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

// Members that start from older copies of their data directories can elect a leader that lacks committed entries. Two nodes whose committed
// logs (histories) conflict exchange no more Raft traffic or RPCs, so both logs stay intact, and only the side with a majority serves.

// history returns the part of the log that this node knows to be committed.
func (n *Node) history() lineage.History {
	end := n.appliedAtStart
	if index, term := n.machine.Applied(); index >= end.Index {
		end = lineage.Point{Index: index, Term: term}
	}
	return lineage.History{Log: n.stores.Log, End: end}
}

// fullHistory is like history, but also covers the compacted log. It takes the state machine's lock, so AppendEntries must not use it.
func (n *Node) fullHistory() lineage.History {
	h := lineage.History{Log: n.stores.Log, End: n.appliedAtStart, Terms: lineage.TermsOf(n.machine)}
	if h.Terms.Applied.Index >= h.End.Index {
		h.End = h.Terms.Applied
	}
	return h
}

// compareHistory combines the responder's comparison of the two committed logs with this node's own. It disconnects from the responder or
// reconnects to it accordingly, may suspend serving, and reports whether the logs conflict.
func (p *peers) compareHistory(resp response) (conflict bool) {
	relation := max(resp.Relation, p.node.fullHistory().Compare(resp.Committed))
	if relation == lineage.Conflict {
		p.markDiverged(resp.ID, resp.Incarnation)
	}
	agreement := trust.Agree(relation, p.DivergedFrom(resp.ID) != nil, p.node.voterNames(), resp.Voters)
	switch agreement {
	case trust.Agreed:
		p.Reconcile(resp.ID)
	case trust.Outvoted:
		p.suspend(trust.ConflictWith(resp.ID))
	}
	return agreement == trust.Diverged || agreement == trust.Outvoted
}

func (p *peers) markDiverged(id, incarnation string) {
	if p.Diverge(id, cmp.Or(incarnation, p.LastContact(id).Incarnation, p.node.incarnationOf(id))) {
		p.node.logger.Error("disconnected from a member", "reason", trust.ConflictWith(id), "applied", p.node.history().End.Index)
	}
}

// conflicts returns the members whose history conflicts with this node's.
func (p *peers) conflicts() []string {
	ids := slices.Sorted(maps.Keys(p.Record().Diverged))
	return slices.DeleteFunc(ids, func(id string) bool { return !p.node.inConfiguration(id) })
}

// checkNoConflicts returns an error if any member's committed log conflicts with this node's.
func (p *peers) checkNoConflicts() error {
	if ids := p.conflicts(); len(ids) > 0 {
		return trust.ConflictWith(strings.Join(ids, ", "))
	}
	return nil
}

// checkMayVote returns an error while this node must neither vote nor campaign, because it has lost log entries that it wrote as leader.
func (p *peers) checkMayVote() error {
	if p.Record().Abstains(logEnd(p.node.raft())) {
		return trust.ErrAbstains
	}
	return nil
}

// reportedLogEnd returns the last log entry, which a recovery uses to find the newest log. A former leader that was reverted to an older
// disk image reports its last applied entry instead, because its later entries may have replaced acknowledged ones.
func (p *peers) reportedLogEnd() (end lineage.Point, reverted bool) {
	if end = logEnd(p.node.raft()); !p.Record().Abstains(end) {
		return end, false
	}
	return p.node.history().End, true
}

// filterRPC implements raftnet.Transport.Screen: it checks an incoming Raft RPC for log conflicts, and returns an error to reject it.
func (p *peers) filterRPC(call raft.WithRPCHeader, currentTerm func() uint64) error {
	n, from := p.node, string(call.GetRPCHeader().ID)
	// Read the history before the term, so that any leader of that term or a later one must have every entry in the history.
	history := n.history()
	switch req := call.(type) {
	case *raft.AppendEntriesRequest:
		if req.Term >= currentTerm() && history.Contradicts(req) {
			p.markDiverged(from, "")
		}
		if req.Term >= currentTerm() && history.Compare(raftnet.Previous(req)) == lineage.Conflict { // this node can never catch up; the transport rejects the append
			p.EndAbstention()
		}
	case *raft.InstallSnapshotRequest:
		// Probe the sender, which alone knows whether its snapshot includes this node's history. Versions up to v0.3.1 (no Process) cannot tell.
		if sender := p.LastContact(from); history.End.Index > 0 && sender.Process != "" {
			ctx, cancel := context.WithTimeout(n.ctx, TimingOf(n.config.ElectionTimeout).Call) // the sender's call must not time out meanwhile
			n.prober.probe(ctx, from, sender.Incarnation, n.addresses.of(from))
			cancel()
		}
		if history.Compare(lineage.Point{Index: req.LastLogIndex, Term: req.LastLogTerm}) == lineage.Conflict {
			p.markDiverged(from, "")
		}
	case *raft.RequestPreVoteRequest:
		return cmp.Or(p.Disconnected(from), p.checkMayVote(), p.checkCandidate(lineage.Point{Index: req.LastLogIndex, Term: req.LastLogTerm}))
	case *raft.RequestVoteRequest:
		return cmp.Or(p.Disconnected(from), p.checkMayVote(), p.checkCandidate(lineage.Point{Index: req.LastLogIndex, Term: req.LastLogTerm}))
	}
	return p.Disconnected(from)
}

// checkCandidate returns an error if a candidate lacks an entry that another member has applied, but this node has not.
func (p *peers) checkCandidate(candidate lineage.Point) error {
	n := p.node
	if candidate.Index == 0 || candidate.Before(n.history().End) { // Raft itself rejects this candidate, and sends it the current term
		return nil
	}
	recent := p.Recent()
	recent[n.config.ID] = trust.Contact{LogEnd: logEnd(n.raft()), At: time.Now()}
	err := trust.CheckCandidate(candidate, recent, voterIDs(n.servers()))
	if err != nil && !errors.Is(err, trust.ErrCandidateBehind) {
		p.Obstacle.Set(err)
	}
	return err
}

// appliedEvery is the minimum time between writes of the applied index.
const appliedEvery = 100 * time.Millisecond

// persistApplied writes the applied index to the data directory, until ctx is done. A failed write only leaves an earlier index there.
func (n *Node) persistApplied(ctx context.Context) {
	for stored := n.appliedAtStart.Index; ; {
		stopping := n.machine.WaitIndex(ctx, stored+1) != nil || ctx.Err() != nil
		if applied := n.fullHistory().End; applied.Index > stored {
			stored = applied.Index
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

// filteringTransport sends no entries, snapshots or vote requests to a member whose log has diverged. It also detects a follower that has
// lost acknowledged entries.
type filteringTransport struct {
	raftnet.Inner
	node *Node

	mu    sync.Mutex // guards acked
	acked map[raft.ServerID]ackedLog
}

// ackedLog records up to which index a follower has acknowledged committed entries.
type ackedLog struct {
	incarnation string
	index       uint64
}

func (t *filteringTransport) AppendEntries(id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if err := t.node.peers.Disconnected(string(id)); err != nil {
		return err
	}
	incarnation := t.node.peers.LastContact(string(id)).Incarnation
	t.mu.Lock()
	before := t.acked[id]
	t.mu.Unlock()
	if err := t.Inner.AppendEntries(id, to, req, resp); err != nil {
		if raftnet.Disputed(err) { // the conflicting entries may be uncommitted, in which case probes do not detect them
			t.node.peers.Obstacle.Set(fmt.Errorf("%s says: %w: if this persists, see \"After a revert to a disk image\" in docs/reference/disk-images.md", id, err))
		}
		return err
	}
	t.mu.Lock()
	lost := resp.LastLog < before.index && t.acked[id] == before
	if lost {
		delete(t.acked, id)
	} else if resp.Success && req.LeaderCommitIndex > 0 {
		t.acked[id] = ackedLog{incarnation, req.LeaderCommitIndex}
	}
	t.mu.Unlock()
	if lost && before.incarnation == t.node.incarnationOf(string(id)) {
		t.node.transport.Forget(id)
		t.node.logger.Warn("a member was started from an older copy of its data directory, or its disk lost writes; sending the missing entries again",
			"member", id, "acknowledged", before.index, "has", resp.LastLog)
	}
	return nil
}

func (t *filteringTransport) InstallSnapshot(id raft.ServerID, to raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	if err := t.node.peers.Disconnected(string(id)); err != nil {
		return err
	}
	return t.Inner.InstallSnapshot(id, to, req, resp, data)
}

func (t *filteringTransport) RequestVote(id raft.ServerID, to raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if err := cmp.Or(t.node.peers.Disconnected(string(id)), t.node.peers.checkMayVote()); err != nil {
		return err
	}
	return t.Inner.RequestVote(id, to, req, resp)
}

func (t *filteringTransport) RequestPreVote(id raft.ServerID, to raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if err := cmp.Or(t.node.peers.Replaced(), t.node.peers.checkMayVote()); err != nil {
		return err
	}
	return t.Inner.RequestPreVote(id, to, req, resp)
}
