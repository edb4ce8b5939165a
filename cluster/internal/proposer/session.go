package proposer

import (
	"crypto/rand"
	"hash/maphash"
	"time"

	"github.com/leasehold/leasehold/fsm"
)

// session numbers this run's commands, so that the machine applies each once however often it is sent. It has no lock
// of its own: the proposer's guards it.
//
// A session is opened by a command before the first proposal goes out. If the machine answers that the session has
// ended (a backup was restored, or another process runs under this node's ID), the proposer opens a new one. It also does if a
// seq was used before, as after a revert to a VM snapshot. If the new ID was used before too, the same checks replace it again.
type session struct {
	id   fsm.SessionID
	open bool

	last uint64 // the last seq that next returned
	mark uint64 // every seq up to here was answered or given up
	over []bool // over[i] is whether mark+1+i was answered or given up; over[0] is always false
}

func newSession() *session {
	s := &session{}
	_, _ = rand.Read(s.id[:]) // never fails; see crypto/rand
	return s
}

// nonce returns a value for fsm.Command.SetNonce. After a revert, random numbers, a coarse clock and the command can each repeat.
// The nonce repeats only if all three do.
func nonce(seed maphash.Seed, c *fsm.Command, random uint64, now time.Time) uint64 {
	type inputs struct {
		op             fsm.Op
		key            fsm.Key
		uid            string
		expect         fsm.Expect
		object, random uint64
		now            int64
	}
	return max(1, maphash.Comparable(seed, inputs{c.Op, c.Key, c.UID, c.Expect, maphash.Bytes(seed, c.Object), random, now.UnixNano()}))
}

// next returns a new seq.
func (s *session) next() uint64 {
	s.last++
	s.over = append(s.over, false)
	return s.last
}

// finish records that seq was answered or given up, and raises the mark as far as possible.
func (s *session) finish(seq uint64) {
	if seq <= s.mark || seq > s.last {
		return
	}
	s.over[seq-s.mark-1] = true
	passed := 0
	for passed < len(s.over) && s.over[passed] {
		passed++
	}
	s.mark += uint64(passed)
	s.over = s.over[passed:]
}
