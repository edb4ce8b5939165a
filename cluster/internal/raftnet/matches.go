package raftnet

import (
	"sync"

	"github.com/hashicorp/raft"
)

// matches remembers for each peer how far its log is known to agree with this leader's. A peer keeps what it has
// acknowledged to the leader of a term for as long as it follows that leader.
type matches struct {
	mu    sync.Mutex // guards all below; never held across a wait
	peers map[raft.ServerID]match
}

type match struct {
	term             uint64 // in which this node led when it learned this
	index, indexTerm uint64 // of the last entry known to be there
	told             uint64 // the highest commit index that it has acknowledged
	awaited          uint64 // the index at which to signal wake; 0 if none
	wake             chan struct{}
}

// note records that a peer holds the log up to index as the leader of term has it.
func (m *matches) note(id raft.ServerID, term, index, indexTerm uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	known := m.peers[id]
	if term < known.term || term == known.term && index <= known.index {
		return
	}
	if term > known.term {
		known.told = 0
	}
	known.term, known.index, known.indexTerm = term, index, indexTerm
	if known.awaited > 0 && index >= known.awaited {
		select {
		case known.wake <- struct{}{}:
		default:
		}
		known.awaited = 0
	}
	if m.peers == nil {
		m.peers = make(map[raft.ServerID]match)
	}
	m.peers[id] = known
}

// noteAppend records a peer's answer to req.
func (m *matches) noteAppend(id raft.ServerID, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) {
	if !resp.Success || resp.Term != req.Term {
		return
	}
	index, indexTerm := req.PrevLogEntry, req.PrevLogTerm
	if n := len(req.Entries); n > 0 {
		index, indexTerm = req.Entries[n-1].Index, req.Entries[n-1].Term
	}
	m.note(id, req.Term, index, indexTerm)
	m.mu.Lock()
	defer m.mu.Unlock()
	if known := m.peers[id]; known.term == req.Term && req.LeaderCommitIndex > known.told {
		known.told = req.LeaderCommitIndex
		m.peers[id] = known
	}
}

// of returns what the leader of term knows of a peer.
func (m *matches) of(id raft.ServerID, term uint64) match {
	m.mu.Lock()
	defer m.mu.Unlock()
	if known := m.peers[id]; known.term == term {
		return known
	}
	return match{}
}

// upTo returns index and indexTerm if the peer is known to hold that entry. Otherwise it returns the last entry before
// it that the peer is known to hold, or 0 if none is known in this term, and signals wake once the peer is known to
// hold index.
func (m *matches) upTo(id raft.ServerID, term, index, indexTerm uint64, wake chan struct{}) (uint64, uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	known := m.peers[id]
	if known.term == term && known.index >= index {
		return index, indexTerm
	}
	if m.peers == nil {
		m.peers = make(map[raft.ServerID]match)
	}
	known.awaited, known.wake = index, wake
	m.peers[id] = known
	if known.term != term {
		return 0, 0
	}
	return known.index, known.indexTerm
}

// Known returns index and indexTerm if the peer is known to hold that entry. Otherwise it returns the last entry before it
// that the peer is known to hold, or 0 if none is known in this term, and signals wake once the peer is known to hold index.
func (t *Transport) Known(id raft.ServerID, term, index, indexTerm uint64, wake chan struct{}) (uint64, uint64) {
	return t.matches.upTo(id, term, index, indexTerm, wake)
}

// HoldsUpTo returns the index up to which a peer's log is known to agree with that of the leader of term.
func (t *Transport) HoldsUpTo(id raft.ServerID, term uint64) uint64 {
	return t.matches.of(id, term).index
}

// Told returns the highest commit index that a peer has acknowledged to the leader of term.
func (t *Transport) Told(id raft.ServerID, term uint64) uint64 { return t.matches.of(id, term).told }

// Forget drops what is known of a peer that is no member any more, or that joins anew with an empty log under the same
// ID.
func (t *Transport) Forget(id raft.ServerID) {
	t.matches.mu.Lock()
	delete(t.matches.peers, id)
	t.matches.mu.Unlock()
	t.acks.mu.Lock()
	delete(t.acks.newest, id)
	t.acks.mu.Unlock()
}

// Holds reports whether a peer is known to hold the log up to index.
func (t *Transport) Holds(id raft.ServerID, term, index uint64) bool {
	return t.HoldsUpTo(id, term) >= index
}
