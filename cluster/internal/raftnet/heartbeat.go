package raftnet

import (
	"cmp"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/internal/vary"
)

// heartbeat reports whether req is one of raft's heartbeats, which say nothing of the log. (Replication to a peer with
// an empty log by a leader without commits looks the same, and need not be distinguished.)
func heartbeat(req *raft.AppendEntriesRequest) bool {
	return len(req.Entries) == 0 && req.PrevLogEntry == 0 && req.LeaderCommitIndex == 0
}

// sendHeartbeat answers a heartbeat itself if the peer has acknowledged a request that is younger than a fifth of the election timeout.
// Raft makes one every 1/10 to 2/10 of that timeout, whatever else it sends, so a follower still gets a request every 2/5.
//
// Raft takes such an answer only as a reason to go on leading. Reads rely on acks, which never sees it.
func (t *Transport) sendHeartbeat(id raft.ServerID, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	since := time.Now().Add(-vary.Constant(t.Vary, "heartbeatSpared", t.ElectionTimeout/5, t.ElectionTimeout/50))
	if t.acks.after(id, req.Term, since) && !t.holdback.isAway(id) && cmp.Or(t.mutedErr(), t.inTerm(req.Term)) == nil {
		*resp = raft.AppendEntriesResponse{Term: req.Term, Success: true}
		return nil
	}
	return t.send(id, req, resp)
}

// answerHeartbeats acknowledges the heartbeats of this node's present term that wait for Raft's main loop, unless the disk hangs. Otherwise
// followers whose syncs outlast the election timeout would depose one leader after another. Raft still gets the heartbeats.
//
// Reads may rely on such an answer: Raft raises its term before it votes in a later one, so this node has not yet voted in one.
func (t *Transport) answerHeartbeats(waiting []waitingCall) {
	r := t.raft.Load()
	for i, call := range waiting {
		req, ok := call.Command.(*raft.AppendEntriesRequest)
		if ok && !call.answered && heartbeat(req) && req.Term == r.CurrentTerm() && t.mutedErr() == nil {
			call.Respond(&raft.AppendEntriesResponse{RPCHeader: headerOf(t.self), Term: req.Term, LastLog: r.LastIndex(), Success: true}, nil)
			waiting[i] = withoutCaller(req)
		}
	}
}
