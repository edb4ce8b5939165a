package fsm

import (
	"encoding/binary"
	"slices"
)

// Phase says which store accepts writes to Leases during a migration between this store and an external one, such as Kubernetes' etcd.
type Phase uint8

// The values are stored in the Move record and must not change.
const (
	Own     Phase = 0 // this store accepts writes
	Relay   Phase = 1 // writes are relayed to the external store, and this store keeps a copy
	Leaving Phase = 2 // rollback: neither store accepts writes while the last changes are copied to the external store
	Away    Phase = 3 // the rollback is complete: the external store accepts writes, and this store keeps no copy
)

func (p Phase) String() string {
	if names := [...]string{"Own", "Relay", "Leaving", "Away"}; int(p) < len(names) {
		return names[p]
	}
	return "unknown"
}

// Move records the progress of a migration from or to an external store (etcd). It is stored as an object, so snapshots and hashes include it.
type Move struct {
	Phase Phase
	// Epoch is a fencing token: writes that belong to an earlier attempt at the migration are rejected. It increases when a migration starts, when it
	// goes back to the Relay phase, and when a rollback is aborted.
	Epoch  uint64
	Cursor uint64 // this store's copy has all of the external store's changes up to this revision; 0 while the copy is incomplete
	// Last is a revision of the external store, at most Cursor. No Lease changed after Last and up to Cursor, so a watch that has seen Last has missed
	// nothing.
	Last uint64
	// Base is this store's first revision after the cutover, when it takes over writes from the external store. It is 0 until then.
	Base uint64

	Candidates    bool   // LeaseCandidates are migrated too
	LastCandidate uint64 // like Last, but for LeaseCandidates
	Returned      uint64 // Unix time of the rollback to the external store; 0 if there has been no rollback since the last cutover
	Skipped       string // a key in the external store whose value could not be copied

	Revision uint64 // the revision of this record, 0 if none is stored; MoveCommand ignores it
}

var (
	moveKey = Key{Resource: "move", Name: "etcd"} // not reachable through the API
	moveID  = string(moveKey.appendID(nil))
)

// Move returns the record of the latest migration. If there was none, it returns the zero Move, whose phase is Own.
func (s *State) Move() Move {
	record := s.root.find(moveID)
	if record == nil {
		return Move{}
	}
	m := (&cursor{data: record.Data}).move()
	m.Revision = record.Revision
	return m
}

// WithoutMove returns the state without the migration record.
func (s *State) WithoutMove() *State { return s.Without(moveKey) }

// MoveCommand returns an OpMove that sets the migration record to next, and stores copies of the external store's objects with their original
// revisions. A copy with Revision 0 deletes its key. These changes produce no watch events, so the command clears the history.
//
// The command is conditional. Normally the store's revision must equal expect, so that the command cannot overwrite a write that the proposer has not
// seen. If next.Phase is Leaving, the migration record's revision must equal expect instead, because clients are still writing and the store's
// revision keeps changing.
func MoveCommand(expect uint64, next Move, copies []*Object) Command {
	data := next.appendTo(nil)
	for _, o := range copies {
		data = o.appendTo(data)
	}
	return Command{Op: OpMove, Key: moveKey, Expect: Expect{Revision: expect}, Object: data}
}

func (m *Move) appendTo(dst []byte) []byte {
	dst = append(dst, byte(m.Phase), boolByte(m.Candidates))
	for _, number := range []uint64{m.Epoch, m.Cursor, m.Last, m.LastCandidate, m.Base, m.Returned} {
		dst = binary.AppendUvarint(dst, number)
	}
	return appendField(dst, m.Skipped)
}

func (c *cursor) move() Move {
	return Move{
		Phase: Phase(c.byte()), Candidates: c.boolean(),
		Epoch: c.uvarint(), Cursor: c.uvarint(), Last: c.uvarint(), LastCandidate: c.uvarint(),
		Base: c.uvarint(), Returned: c.uvarint(), Skipped: c.string(),
	}
}

// validMoveData reports whether data is a valid OpMove payload: an encoded Move, followed by any number of encoded objects.
func validMoveData(data []byte) bool {
	c := cursor{data: data}
	phase := c.move().Phase
	for len(c.data) > 0 {
		c.key()
		c.bytes()
		c.uvarint()
		c.uvarint()
		c.bytes()
	}
	return !c.failed && phase <= Away
}

// applyMove applies an OpMove, which is one step of a migration of Leases from or to etcd.
func (b *batch) applyMove(command *Command) Outcome {
	if b.next.level < LevelMove {
		return Early
	}
	c := cursor{data: command.Object}
	next, actualRevision := c.move(), b.revision
	if next.Phase == Leaving {
		actualRevision = (&State{root: b.edit.root}).Move().Revision
	}
	if command.Expect.Revision != actualRevision {
		return Conflict
	}
	for len(c.data) > 0 {
		b.putOrDelete(c.object())
	}
	b.revision, b.phase = max(b.revision+1, next.Base), next.Phase
	b.putOrDelete(moveID, &Object{Key: moveKey, Revision: b.revision, Data: slices.Clip(next.appendTo(nil))})
	b.next.window = window{oldest: b.revision, newest: b.revision}
	return Accepted
}

// putOrDelete stores o under id without changing its revision, or deletes id if o.Revision is 0.
func (b *batch) putOrDelete(id string, o *Object) {
	switch exists, keep := b.edit.find(id) != nil, o.Revision != 0; {
	case exists && keep:
		b.edit.replace(o)
	case exists:
		b.edit.remove(id)
	case keep:
		b.edit.insert(id, o)
	}
}
