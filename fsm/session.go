package fsm

import (
	"bytes"
	"slices"
	"strings"
)

const (
	// sessionWindow is the maximum number of results that a session caches to detect duplicates. If a node has more proposals in flight and
	// retries a proposal whose result was discarded, the retry is rejected with the outcome Stale, so no command is ever applied twice.
	sessionWindow = 1 << 16

	// maxEndedSessions is how many IDs of ended sessions are kept. They prevent a late duplicate of OpOpenSession from reopening a session,
	// which would let late duplicates of that session's commands apply again.
	maxEndedSessions = 1024
)

// sessions is the table of the sessions in which nodes propose commands (see session). Each node has at most one open session.
type sessions struct {
	open  map[SessionID]*session
	ended []SessionID // the most recently ended sessions, oldest first; never modified in place, because snapshots share it
}

// session caches the results of one node's recent commands, so that duplicates are detected (Raft dissertation, section 6.3).
type session struct {
	node         string
	lowWaterMark uint64       // commands whose Seq is at or below this value are rejected with the outcome Stale
	highestSeq   uint64       // highest Seq with a cached result
	slots        []resultSlot // ring buffer of cached results, indexed by Seq; its length is a power of two >= highestSeq - lowWaterMark
	shared       bool         // a snapshot references this session, so it must be copied before it is changed
}

// resultSlot caches the result of one command. The slot is free if seq is at or below the session's low-water mark.
type resultSlot struct {
	seq    uint64
	result Result
	nonce  uint64 // tells apart commands with the same seq; 0 after a restore, because snapshots (and Machine.Hash) omit it
}

// openSession opens a session with this ID, and ends any other session of the same node.
func (t *sessions) openSession(id SessionID, node string) Outcome {
	if current := t.open[id]; current != nil {
		if current.node != node {
			return Conflict
		}
		return Accepted
	}
	if slices.Contains(t.ended, id) {
		return Ended
	}
	t.endSession(node)
	t.open[id] = &session{node: strings.Clone(node)}
	return Accepted
}

func (t *sessions) endSession(node string) {
	for id, current := range t.open { // at most one matches, so the map's order does not matter
		if current.node == node {
			delete(t.open, id)
			t.ended = append(slices.Clone(t.ended[max(0, len(t.ended)-maxEndedSessions+1):]), id)
		}
	}
}

// getWritable returns the open session with this ID for modification, or nil. It copies the session first if a snapshot references it.
func (t *sessions) getWritable(id SessionID) *session {
	current := t.open[id]
	if current == nil || !current.shared {
		return current
	}
	next := *current
	next.slots = slices.Clone(current.slots)
	next.shared = false
	t.open[id] = &next
	return &next
}

// shareWithSnapshot returns the open sessions sorted by ID, and marks them as shared so that getWritable copies them before any change.
func (t *sessions) shareWithSnapshot() []sharedSession {
	all := make([]sharedSession, 0, len(t.open))
	for id, current := range t.open {
		current.shared = true
		all = append(all, sharedSession{id, current})
	}
	slices.SortFunc(all, func(a, b sharedSession) int { return bytes.Compare(a.id[:], b.id[:]) })
	return all
}

type sharedSession struct {
	id SessionID
	*session
}

// advanceLowWaterMark raises the low-water mark to the proposer's value, or to seq - sessionWindow if that is higher.
func (s *session) advanceLowWaterMark(proposerLowWaterMark, seq uint64) {
	s.lowWaterMark = max(s.lowWaterMark, proposerLowWaterMark)
	if seq > sessionWindow {
		s.lowWaterMark = max(s.lowWaterMark, seq-sessionWindow)
	}
}

// lookupResult returns the cached result for seq, if there is one. seq must be above the low-water mark.
func (s *session) lookupResult(seq uint64) (resultSlot, bool) {
	if len(s.slots) == 0 {
		return resultSlot{}, false
	}
	slot := s.slots[seq&uint64(len(s.slots)-1)]
	return slot, slot.seq == seq
}

// storeResult caches the result for seq, which must be above the low-water mark.
func (s *session) storeResult(seq uint64, result Result, nonce uint64) {
	s.highestSeq = max(s.highestSeq, seq)
	if s.highestSeq-s.lowWaterMark > uint64(len(s.slots)) {
		s.grow()
	}
	s.slots[seq&uint64(len(s.slots)-1)] = resultSlot{seq, result, nonce}
}

func (s *session) grow() {
	size := uint64(max(64, len(s.slots)))
	for size < s.highestSeq-s.lowWaterMark {
		size *= 2
	}
	slots := s.slots
	s.slots = make([]resultSlot, size)
	for _, slot := range slots {
		if slot.seq > s.lowWaterMark {
			s.slots[slot.seq&(size-1)] = slot
		}
	}
}

// eachResult calls yield for each cached result in order of seq.
func (s *session) eachResult(yield func(seq uint64, result Result)) {
	for seq := s.lowWaterMark + 1; seq > s.lowWaterMark && seq <= s.highestSeq; seq++ {
		if slot, ok := s.lookupResult(seq); ok {
			yield(seq, slot.result)
		}
	}
}

func newSessions() sessions { return sessions{open: map[SessionID]*session{}} }
