package fsm

import (
	"bytes"
	"slices"
	"strings"
)

const (
	// sessionWindow bounds the results kept for a session. A session keeps the results of the seqs above its mark, and
	// its mark is never more than sessionWindow below the highest seq that was reached in the log. If a node has more
	// proposals open than this and repeats the oldest, it gets Stale; none is ever applied twice.
	sessionWindow = 1 << 16

	// endedSessions is how many ended sessions are remembered. A late copy of the command that opened a session must
	// not open it again after its end: late copies of the session's changes would then be applied.
	endedSessions = 1024
)

// sessions is the table of open sessions: at most one for each node.
type sessions struct {
	open  map[SessionID]*session
	ended []SessionID // the last that ended, oldest first; replaced, never changed in place
}

// session is the machine's record of one run of one node.
type session struct {
	node    string
	mark    uint64 // every seq up to and including it is Stale
	highest uint64 // highest seq that has a result
	slots   []slot // a ring, seq modulo its length; a power of two, at least highest - mark
	shared  bool   // a snapshot reads it, so the writer must change a copy
}

// slot holds the result of seq. A slot with a seq at or below the mark is free.
type slot struct {
	seq    uint64
	result Result
	nonce  uint64 // of the command; in neither snapshots nor the hash, so 0 after a restore
}

// begin opens a session and ends every other one of its node.
func (t *sessions) begin(id SessionID, node string) Outcome {
	if current := t.open[id]; current != nil {
		if current.node != node {
			return Conflict
		}
		return Accepted
	}
	if slices.Contains(t.ended, id) {
		return Ended
	}
	t.end(node)
	t.open[id] = &session{node: strings.Clone(node)}
	return Accepted
}

// end ends the sessions of a node.
func (t *sessions) end(node string) {
	for id, current := range t.open { // at most one matches, so the map's order does not matter
		if current.node == node {
			delete(t.open, id)
			t.ended = append(slices.Clone(t.ended[max(0, len(t.ended)-endedSessions+1):]), id)
		}
	}
}

// find returns an open session for the writer to change, or nil.
func (t *sessions) find(id SessionID) *session {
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

// share returns the present sessions in order of their ID. They do not change any more: the writer goes on with copies.
func (t *sessions) share() []sharedSession {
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

// raise moves the mark up for a command that carries mark and seq.
func (s *session) raise(mark, seq uint64) {
	s.mark = max(s.mark, mark)
	if seq > sessionWindow {
		s.mark = max(s.mark, seq-sessionWindow)
	}
}

// kept returns the slot of a seq above the mark, if it has one.
func (s *session) kept(seq uint64) (slot, bool) {
	if len(s.slots) == 0 {
		return slot{}, false
	}
	slot := s.slots[seq&uint64(len(s.slots)-1)]
	return slot, slot.seq == seq
}

// keep stores the result of a seq above the mark.
func (s *session) keep(seq uint64, result Result, nonce uint64) {
	s.highest = max(s.highest, seq)
	if s.highest-s.mark > uint64(len(s.slots)) {
		s.grow()
	}
	s.slots[seq&uint64(len(s.slots)-1)] = slot{seq, result, nonce}
}

func (s *session) grow() {
	size := uint64(max(64, len(s.slots)))
	for size < s.highest-s.mark {
		size *= 2
	}
	slots := s.slots
	s.slots = make([]slot, size)
	for _, slot := range slots {
		if slot.seq > s.mark {
			s.slots[slot.seq&(size-1)] = slot
		}
	}
}

// results calls yield with each kept result in order of seq.
func (s *session) results(yield func(seq uint64, result Result)) {
	for seq := s.mark + 1; seq > s.mark && seq <= s.highest; seq++ {
		if slot, ok := s.kept(seq); ok {
			yield(seq, slot.result)
		}
	}
}

func newSessions() sessions { return sessions{open: map[SessionID]*session{}} }
