package fsm

import (
	"encoding/binary"
	"slices"
)

// Phase says which store holds the Leases during a move from or to another store, such as a Kubernetes cluster's etcd.
type Phase uint8

// The numbers are part of the stored record.
const (
	Own     Phase = 0 // this store takes writes
	Relay   Phase = 1 // the other store does; the objects here are a copy
	Leaving Phase = 2 // neither does: the last changes are on their way to the other store
	Away    Phase = 3 // the other store does, and the move has ended; there is no copy
)

func (p Phase) String() string {
	if names := [...]string{"Own", "Relay", "Leaving", "Away"}; int(p) < len(names) {
		return names[p]
	}
	return "unknown"
}

// Move is the record of a move. It is an object in the state, so snapshots and hashes cover it. The machine acts only on Phase and Base.
type Move struct {
	Phase  Phase
	Epoch  uint64 // rises each time the other store begins to take writes
	Cursor uint64 // the copy equals the other store at this revision of that store; 0 while the copy is incomplete
	Last   uint64 // the other store changed no Lease after this revision, up to Cursor
	Base   uint64 // the revision at which this store took over, 0 if it has not; the machine raises its revision to it

	Candidates    bool   // LeaseCandidates move too
	LastCandidate uint64 // as Last, for them
	Returned      uint64 // Unix time in seconds at which the other store took over again, 0 if this store never had the Leases
	Skipped       string // a key of the other store whose value could not be copied

	Revision uint64 // of the record, 0 if there is none; MoveCommand ignores it
}

var (
	moveKey = Key{Resource: "move", Name: "etcd"} // the API has no path to it
	moveID  = string(moveKey.appendID(nil))
)

// Move returns the record of the last move. It is zero, and so in phase Own, before the first.
func (s *State) Move() Move {
	record := s.root.find(moveID)
	if record == nil {
		return Move{}
	}
	m := (&cursor{data: record.Data}).move()
	m.Revision = record.Revision
	return m
}

// WithoutMove returns the state without the record of a move.
func (s *State) WithoutMove() *State { return s.Without(moveKey) }

// MoveCommand returns the OpMove that replaces the record by next, and stores copies with their own revisions. A copy with Revision 0
// deletes its key. The command empties the history, which can hold neither gaps nor the revisions of another store.
//
// The machine accepts it only if the store's revision is expect, so the command overwrites no write that its sender has not seen. If
// next.Phase is Leaving, expect is the record's revision instead: clients go on writing until that command.
func MoveCommand(expect uint64, next Move, copies []*Object) Command {
	data := next.appendTo(nil)
	for _, o := range copies {
		data = o.appendTo(data)
	}
	return Command{Op: OpMove, Key: moveKey, Expect: Expect{Revision: expect}, Object: data}
}

func (m *Move) appendTo(dst []byte) []byte {
	dst = append(dst, byte(m.Phase), flag(m.Candidates))
	for _, number := range []uint64{m.Epoch, m.Cursor, m.Last, m.LastCandidate, m.Base, m.Returned} {
		dst = binary.AppendUvarint(dst, number)
	}
	return field(dst, m.Skipped)
}

func (c *cursor) move() Move {
	return Move{
		Phase: Phase(c.byte()), Candidates: c.boolean(),
		Epoch: c.uvarint(), Cursor: c.uvarint(), Last: c.uvarint(), LastCandidate: c.uvarint(),
		Base: c.uvarint(), Returned: c.uvarint(), Skipped: c.string(),
	}
}

// isMove reports whether data is what MoveCommand encodes.
func isMove(data []byte) bool {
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

// move carries out an OpMove.
func (b *batch) move(command *Command) Outcome {
	if b.next.level < LevelMove {
		return Early
	}
	c := cursor{data: command.Object}
	next, present := c.move(), b.revision
	if next.Phase == Leaving {
		present = (&State{root: b.edit.root}).Move().Revision
	}
	if command.Expect.Revision != present {
		return Conflict
	}
	for len(c.data) > 0 {
		b.set(c.object())
	}
	b.revision, b.phase = max(b.revision+1, next.Base), next.Phase
	b.set(moveID, &Object{Key: moveKey, Revision: b.revision, Data: slices.Clip(next.appendTo(nil))})
	b.next.window = window{oldest: b.revision, newest: b.revision}
	return Accepted
}

// set stores an object as it is, or deletes its key if its Revision is 0.
func (b *batch) set(id string, o *Object) {
	switch exists, keep := b.edit.find(id) != nil, o.Revision != 0; {
	case exists && keep:
		b.edit.replace(o)
	case exists:
		b.edit.remove(id)
	case keep:
		b.edit.insert(id, o)
	}
}
