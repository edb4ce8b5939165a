package raftnet

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// acks records, for each peer, the newest request that it answered as a follower of this node. Raft's own VerifyLeader
// counts an answer whenever its request was sent: a leader that was paused through an election takes an old answer for
// a fresh one and serves stale state. acks goes by the time when the request was *sent*, on the monotonic clock.
type acks struct {
	mu     sync.Mutex // guards all below; never held across a wait
	newest map[raft.ServerID]ack
	change chan struct{} // closed at the next note; nil while no caller waits
	last   time.Time     // the last result of Now
}

type ack struct {
	term uint64
	sent time.Time
}

// Now returns the current time, or a nanosecond after its previous result if the clock has not passed that. Its results thus order
// requests and reads even within one tick of a coarse clock.
func (t *Transport) Now() time.Time {
	t.acks.mu.Lock()
	defer t.acks.mu.Unlock()
	now := time.Now()
	if !now.After(t.acks.last) {
		now = t.acks.last.Add(time.Nanosecond)
	}
	t.acks.last = now
	return now
}

// note records resp, the answer to req. sent is the time right before req was sent.
func (a *acks) note(id raft.ServerID, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse, sent time.Time) {
	if !resp.Success || resp.Term != req.Term {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	newest := a.newest[id]
	if req.Term < newest.term || req.Term == newest.term && !sent.After(newest.sent) {
		return
	}
	if a.newest == nil {
		a.newest = make(map[raft.ServerID]ack)
	}
	a.newest[id] = ack{term: req.Term, sent: sent}
	if a.change != nil {
		close(a.change)
		a.change = nil
	}
}

// QuorumSince reports whether a majority of voters has followed the leader of term at some moment at or after since.
// since must be a result of Now. Self counts if it is a voter.
func (t *Transport) QuorumSince(term uint64, since time.Time, voters []raft.ServerID, self raft.ServerID) bool {
	t.acks.mu.Lock()
	defer t.acks.mu.Unlock()
	count := 0
	for _, id := range voters {
		newest := t.acks.newest[id]
		if id == self || newest.term == term && !newest.sent.Before(since) {
			count++
		}
	}
	return count > len(voters)/2
}

// AckChanged returns a channel that is closed when the next answer is recorded. Call it before QuorumSince or
// AnsweredSince, so that no answer between the two calls is missed.
func (t *Transport) AckChanged() <-chan struct{} {
	t.acks.mu.Lock()
	defer t.acks.mu.Unlock()
	if t.acks.change == nil {
		t.acks.change = make(chan struct{})
	}
	return t.acks.change
}

// AnsweredSince returns the peers that have followed the leader of term at some moment at or after since.
func (t *Transport) AnsweredSince(term uint64, since time.Time) map[raft.ServerID]bool {
	t.acks.mu.Lock()
	defer t.acks.mu.Unlock()
	peers := make(map[raft.ServerID]bool)
	for id, newest := range t.acks.newest {
		if newest.term == term && !newest.sent.Before(since) {
			peers[id] = true
		}
	}
	return peers
}
