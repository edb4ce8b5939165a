package raftnet

import "github.com/hashicorp/raft"

// heartbeat reports whether req is one of raft's heartbeats, which say nothing of the log. (Replication to a peer with
// an empty log by a leader without commits looks the same, and need not be distinguished.)
func heartbeat(req *raft.AppendEntriesRequest) bool {
	return len(req.Entries) == 0 && req.PrevLogEntry == 0 && req.LeaderCommitIndex == 0
}

// answerHeartbeats acknowledges the heartbeats of this node's present term that wait for Raft's main loop, unless the disk hangs. Otherwise
// followers whose syncs outlast the election timeout would depose one leader after another. Raft still gets the heartbeats.
//
// Reads may rely on such an answer: Raft raises its term before it votes in a later one, so this node has not yet voted in one.
func (t *Transport) answerHeartbeats(waiting []waitingCall) {
	r := t.raft.Load()
	for i, call := range waiting {
		req, ok := call.Command.(*raft.AppendEntriesRequest)
		if ok && !call.answered && heartbeat(req) && req.Term == r.CurrentTerm() && t.mutedErr() == nil && t.admit(call.RPC) == nil {
			call.Respond(&raft.AppendEntriesResponse{RPCHeader: headerOf(t.self), Term: req.Term, LastLog: r.LastIndex(), Success: true}, nil)
			waiting[i] = withoutCaller(req)
		}
	}
}
