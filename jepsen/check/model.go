package check

import (
	"cmp"
	"math"
	"slices"

	"github.com/leasehold/leasehold/jepsen/history"
)

// The model of one object whose changes are not all in the log. judgeUncertain and porcupine each search it in their own way.

// unknownRevision names a version that no client saw.
const unknownRevision = math.MaxUint64

// position is a state of an object: the last entry that took effect, and what writes without an entry have done since. The zero value is
// the state before the first write.
type position struct {
	last       *entry
	since      hiddenChange
	removedUID string // in the answer to the last acknowledged delete since then
}

// hiddenChange is the result of the writes that took effect after an entry and made none.
type hiddenChange uint8

const (
	unchanged hiddenChange = iota
	modified               // the object has the entry's uid and an unknown revision
	removed                // the object is absent
	recreated              // the object has an unknown revision and a new uid
)

// state returns what preconditions see at the position.
func (p position) state() state {
	switch p.since {
	case modified:
		return state{unknownRevision, p.last.UID}
	case removed:
		return state{}
	case recreated:
		return state{revision: unknownRevision}
	}
	return stateAfter(p.last)
}

func (p position) exists() bool { return p.state().revision != 0 }

// lastRevision returns the revision of the last entry, or 0.
func (p position) lastRevision() uint64 {
	if p.last == nil {
		return 0
	}
	return p.last.Revision
}

// mayHaveUID reports whether the object at the position, or else the next one to be created, can have a uid. No uid returns after a deletion.
func (p position) mayHaveUID(uid string) bool {
	if p.exists() && p.since != recreated {
		return !differ(uid, p.last.UID)
	}
	return uid == "" || uid != p.removedUID && (p.last == nil || uid != p.last.UID)
}

// accepts reports whether the API can accept a write at the position. An unknown revision can be any later one that is not an entry's.
func (p position) accepts(op *operation) bool {
	s := p.state()
	if demanded := op.Request.RevisionNumber(); s.revision == unknownRevision && demanded > p.lastRevision() && !op.object.hasRevision(demanded) {
		s.revision = demanded
	}
	return s.accepts(op) && p.mayHaveUID(op.Request.UID)
}

// allows reports whether an entry can be the next change.
func (p position) allows(e *entry) bool {
	accepted := e.writer == nil || p.accepts(e.writer) && p.explainsContent(e)
	return accepted && e.Revision > p.lastRevision() && (p.exists() || !e.deleted) && p.mayHaveUID(e.UID)
}

// explainsContent reports whether an entry that follows the position has kept all elements, and the fields that its writer left out.
func (p position) explainsContent(e *entry) bool {
	if e.deleted || !p.exists() || p.since == recreated {
		return true
	}
	unexplained := func(f field) bool {
		return e.writer.omits(f) && f.of(e.Version) != f.of(p.last.Version) && (p.since == unchanged || !e.mayInherit(f))
	}
	kept := e.Elements[:min(len(e.Elements), len(p.last.Elements))]
	return slices.Equal(kept, p.last.Elements) && !slices.ContainsFunc(fields, unexplained)
}

// afterHidden returns the positions that a write without an entry can lead to if it takes effect.
func (p position) afterHidden(op *operation) []position {
	changed, gone := position{last: p.last, since: modified}, position{p.last, removed, cmp.Or(op.removedUID(), p.removedUID)}
	switch {
	case !p.accepts(op):
		return nil
	case !p.exists():
		return []position{{p.last, recreated, p.removedUID}}
	case op.removed() && !p.isTargetOf(op):
		return nil
	case op.F == history.Delete && !op.removed() && p.since == unchanged && len(p.last.Elements) > 0:
		return []position{gone, changed} // the finalizers may keep it
	case op.F == history.Delete:
		return []position{gone}
	case op.Request.Same || p.since == recreated:
		return []position{p}
	}
	return []position{changed}
}

// isTargetOf reports whether the position can be the one that an acknowledged delete removed: the last one of the uid in its answer.
func (p position) isTargetOf(op *operation) bool {
	if final := op.object.finalEntries[op.removedUID()]; final != nil {
		return p.last == final && p.since != recreated
	}
	return p.mayHaveUID(op.removedUID())
}

// isAt reports whether the object exists at the position, with a revision that a client saw.
func (p position) isAt(revision uint64) bool { return p.state().revision == revision }

// removed reports whether an operation is an acknowledged delete that removed its object. With finalizers, a delete only marks it.
func (op *operation) removed() bool {
	v := op.Version()
	return op.F == history.Delete && op.Outcome == history.OK && (v == nil || len(v.Elements) == 0)
}

// removedUID returns the uid in the answer to a delete, or "".
func (op *operation) removedUID() string {
	if v := op.Version(); v != nil {
		return v.UID
	}
	return ""
}
