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

// Members that start from older copies of their data directories can elect a leader that lacks committed entries. If two nodes find that their
// committed logs conflict, they stop exchanging Raft traffic and RPCs. Both logs then stay intact, and only the side with a majority serves.

// committedLog returns the part of the log that this node knows to be committed.
func (n *Node) committedLog() lineage.History {
	end := n.appliedAtStart
	if index, term := n.machine.Applied(); index >= end.Index {
		end = lineage.Point{Index: index, Term: term}
	}
	return lineage.History{Log: n.stores.Log, End: end}
}

// fullCommittedLog is committedLog plus the terms of compacted entries. It takes the state machine's lock, so never call it while handling AppendEntries.
func (n *Node) fullCommittedLog() lineage.History {
	h := lineage.History{Log: n.stores.Log, End: n.appliedAtStart, Terms: lineage.TermsOf(n.machine)}
	if h.Terms.Applied.Index >= h.End.Index {
		h.End = h.Terms.Applied
	}
	return h
}

// compareCommittedLogs reports whether a peer's committed log conflicts with this node's, according to either node. On a conflict, it disconnects the
// peer. It reconnects the peer once the logs match again.
//
// Normally only one side of a conflict has a majority. But if some members were reverted to disk images from before a membership change, the two sides
// have different voters, and both may have a leader. In that case, this node suspends serving unless its side has more voters.
func (p *peers) compareCommittedLogs(resp response) (conflict bool) {
	relation := max(resp.LogRelation, p.node.fullCommittedLog().Compare(resp.Committed))
	if relation == lineage.Conflict {
		p.markDiverged(resp.ID, resp.Incarnation)
	}
	agreement := trust.Agree(relation, p.DivergedFrom(resp.ID) != nil, p.node.voterRaftAddresses(), resp.Voters)
	switch agreement {
	case trust.Agreed:
		p.Reconcile(resp.ID)
	case trust.Outvoted:
		p.suspend(trust.ConflictWith(resp.ID))
	}
	return agreement == trust.Diverged || agreement == trust.Outvoted
}

func (p *peers) markDiverged(id, dataDirID string) {
	if p.Diverge(id, cmp.Or(dataDirID, p.LastContact(id).Incarnation, p.node.dataDirIDOf(id))) {
		p.node.logger.Error("disconnected from a member", "reason", trust.ConflictWith(id), "applied", p.node.committedLog().End.Index)
	}
}

// conflictingMembers returns the IDs of the members whose committed log conflicts with this node's.
func (p *peers) conflictingMembers() []string {
	ids := slices.Sorted(maps.Keys(p.Record().Diverged))
	return slices.DeleteFunc(ids, func(id string) bool { return !p.node.inConfiguration(id) })
}

func (p *peers) checkNoConflicts() error {
	if ids := p.conflictingMembers(); len(ids) > 0 {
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

// reportedLogEnd returns the log position that this node reports, by which a recovery finds the node with the newest data. Normally that is the last
// log entry.
//
// If this node was reverted to an older disk image while it was the leader, its last entries may conflict with acknowledged ones. Until it has caught
// up, it reports its last applied entry instead, and reverted is true.
func (p *peers) reportedLogEnd() (end lineage.Point, reverted bool) {
	if end = logEnd(p.node.raft()); !p.Record().Abstains(end) {
		return end, false
	}
	return p.node.committedLog().End, true
}

// filterRPC implements raftnet.Transport.Screen: it checks an incoming Raft RPC for log conflicts, and returns an error to reject it.
func (p *peers) filterRPC(call raft.WithRPCHeader, currentTerm func() uint64) error {
	n, from := p.node, string(call.GetRPCHeader().ID)
	// Read the committed log first and the term second. This order guarantees that every leader of that term, or of a later one, has all entries in
	// committedLog.
	committedLog := n.committedLog()
	switch req := call.(type) {
	case *raft.AppendEntriesRequest:
		if req.Term >= currentTerm() && committedLog.Contradicts(req) {
			p.markDiverged(from, "")
		}
		if req.Term >= currentTerm() && committedLog.Compare(raftnet.Previous(req)) == lineage.Conflict {
			// A node that has lost entries does not vote until it has caught up. But it can never catch up with a leader whose log conflicts with its
			// own, so let it vote again.
			p.EndAbstention()
		}
	case *raft.InstallSnapshotRequest:
		// Only the sender knows whether its snapshot includes this node's committed entries, so probe it. The probe disconnects the sender if the logs
		// conflict. A sender whose process is not known yet is not probed.
		if sender := p.LastContact(from); committedLog.End.Index > 0 && sender.Process != "" {
			ctx, cancel := context.WithTimeout(n.ctx, TimingOf(n.config.ElectionTimeout).Call) // the sender's RPC waits for this probe, so keep it short
			n.prober.probe(ctx, from, sender.Incarnation, n.addresses.resolve(from))
			cancel()
		}
		if committedLog.Compare(lineage.Point{Index: req.LastLogIndex, Term: req.LastLogTerm}) == lineage.Conflict {
			p.markDiverged(from, "")
		}
	case *raft.RequestPreVoteRequest:
		return cmp.Or(p.Disconnected(from), p.checkMayVote(), p.checkCandidate(lineage.Point{Index: req.LastLogIndex, Term: req.LastLogTerm}))
	case *raft.RequestVoteRequest:
		return cmp.Or(p.Disconnected(from), p.checkMayVote(), p.checkCandidate(lineage.Point{Index: req.LastLogIndex, Term: req.LastLogTerm}))
	}
	return p.Disconnected(from)
}

// checkCandidate denies a vote if the candidate lacks an entry that another member has applied. Raft itself checks only against this node's log.
func (p *peers) checkCandidate(candidate lineage.Point) error {
	n := p.node
	if candidate.Index == 0 || candidate.Before(n.committedLog().End) { // leave the rejection to Raft, which also tells the candidate the current term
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

const persistAppliedInterval = 100 * time.Millisecond

// persistApplied periodically writes the applied index to the data directory, until ctx is done. After a restart, that index tells this node which entries are
// committed. A failed write is tolerated, because the previous index is still a valid lower bound.
func (n *Node) persistApplied(ctx context.Context) {
	for stored := n.appliedAtStart.Index; ; {
		stopping := n.machine.WaitIndex(ctx, stored+1) != nil || ctx.Err() != nil
		if applied := n.fullCommittedLog().End; applied.Index > stored {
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
		case <-time.After(persistAppliedInterval):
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

// ackedLog is the highest committed index that a follower has acknowledged, and the ID of the follower's data directory at that time.
type ackedLog struct {
	dataDirID string
	index     uint64
}

func (t *filteringTransport) AppendEntries(id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if err := t.node.peers.Disconnected(string(id)); err != nil {
		return err
	}
	dataDirID := t.node.peers.LastContact(string(id)).Incarnation
	t.mu.Lock()
	previousAck := t.acked[id]
	t.mu.Unlock()
	if err := t.Inner.AppendEntries(id, to, req, resp); err != nil {
		// The follower has a different entry at the same index and term. Report it here: probes compare only committed entries, and would miss it.
		if raftnet.Disputed(err) {
			t.node.peers.Obstacle.Set(fmt.Errorf("%s says: %w. If this persists, see \"After a revert to a disk image\" in docs/reference/disk-images.md", id, err))
		}
		return err
	}
	t.mu.Lock()
	lostEntries := resp.LastLog < previousAck.index && t.acked[id] == previousAck
	if lostEntries {
		delete(t.acked, id)
	} else if resp.Success && req.LeaderCommitIndex > 0 {
		t.acked[id] = ackedLog{dataDirID, req.LeaderCommitIndex}
	}
	t.mu.Unlock()
	if lostEntries && previousAck.dataDirID == t.node.dataDirIDOf(string(id)) {
		t.node.transport.Forget(id)
		t.node.logger.Warn("a member was started from an older copy of its data directory, or its disk lost writes; sending the missing entries again",
			"member", id, "acknowledged", previousAck.index, "has", resp.LastLog)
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
