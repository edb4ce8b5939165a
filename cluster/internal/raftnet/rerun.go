package raftnet

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// rerun keeps a follower that lacks the newest entries from delaying an election (see deferral).
//
// A node refuses pre-votes until it has missed the leader itself. So the first follower that stands is refused, and the second is
// elected. If the second has a shorter log it is refused too, and Raft waits for the first one's next round. Instead, a refused
// pre-vote is asked again as soon as the node that refused it stands with a shorter log. A pre-vote changes nothing on either side.
type rerun struct {
	mu      sync.Mutex // guards refused; never held across a wait
	refused map[raft.ServerID]*refusal
}

// refusal is the newest pre-vote that this node has asked of a peer.
type refusal struct {
	request *raft.RequestPreVoteRequest
	again   chan struct{} // capacity 1: the peer stands with a shorter log
}

// RequestPreVote returns a refusal only after two election timeouts, the longest round. Raft does nothing about a refusal but log it.
func (t *Transport) RequestPreVote(id raft.ServerID, _ raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	ask := func() error { return t.inner.RequestPreVote(id, raft.ServerAddress(id), req, resp) }
	again := t.rerun.asking(id, req)
	if err := t.sendFresh(ask); err != nil || resp.Granted || resp.Term > req.Term {
		return err
	}
	over := time.NewTimer(2 * t.ElectionTimeout)
	defer over.Stop()
	select {
	case <-again:
		return t.sendFresh(ask)
	case <-over.C:
	case <-t.closed:
	}
	return nil
}

func (r *rerun) asking(id raft.ServerID, req *raft.RequestPreVoteRequest) (again <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.refused == nil {
		r.refused = make(map[raft.ServerID]*refusal)
	}
	r.refused[id] = &refusal{req, make(chan struct{}, 1)}
	return r.refused[id].again
}

// stands must be called with each pre-vote that a peer asks of this node.
func (r *rerun) stands(theirs *raft.RequestPreVoteRequest) {
	r.mu.Lock()
	defer r.mu.Unlock()
	refused := r.refused[raft.ServerID(theirs.ID)]
	if refused == nil {
		return
	}
	if ours := refused.request; theirs.LastLogTerm < ours.LastLogTerm || theirs.LastLogTerm == ours.LastLogTerm && theirs.LastLogIndex < ours.LastLogIndex {
		signal(refused.again)
	}
}
