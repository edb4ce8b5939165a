package check

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/jepsen/history"
)

// The other checkers skip whatever an unplaced write could explain. But such a write cannot explain everything: it takes effect at most
// once, only after its call, and only if its preconditions hold. An acknowledged delete must even take effect before its answer.

// judgeUncertain judges the objects that have unplaced writes, unless another checker has already found them broken.
func judgeUncertain(l *log, reported map[string]bool) Result {
	r := l.reporter("uncertain", "O1", "O2", "O3", "O4", "O5", "O7", "L1", "L2", "L3", "L4", "L5", "W8")
	var objects []*object
	for _, o := range l.objectsIn[""] {
		unexplained := func(e *entry) bool {
			return e.disputed || e.writer == nil && e.author == nil && !e.deleted && !e.mark
		}
		if len(o.unplaced) > 0 && !o.foreign && !reported[o.key] && !slices.ContainsFunc(o.entries, unexplained) {
			objects = append(objects, o)
		}
	}
	sightings := l.snapshotSightings(objects)
	for _, o := range objects {
		steps := l.steps(o, sightings[o])
		failed := replay(o, steps)
		for _, s := range steps {
			if !s.optional {
				r.count(s.guarantee())
			}
		}
		if failed != nil && !r.reportSurvivor(o, failed.write) {
			r.reportUnexplained(o, failed)
		}
	}
	return r.done()
}

// steps returns all that must or may happen to an object. snapshots are its sightings in lists and initial events.
func (l *log) steps(o *object, snapshots []*sighting) (steps []*step) {
	for _, e := range o.entries {
		s := &step{entry: e, deadline: e.seen}
		if e.writer != nil {
			s.from = min(e.writer.Invoked, e.seen)
		}
		steps = append(steps, s)
	}
	for _, op := range o.unplaced {
		mayHaveEntry := func(e *entry) bool { return e.deleted && e.writer == nil && !differ(e.UID, op.removedUID()) }
		optional := !op.removed() || o.finalEntries[op.removedUID()] == nil && slices.ContainsFunc(o.entries, mayHaveEntry)
		steps = append(steps, &step{write: op, optional: optional, from: op.Invoked, deadline: op.Returned})
	}
	sightings := slices.Clone(snapshots)
	for _, op := range o.ops {
		if s := sightingOf(op); s != nil && (s.current || s.revision > 0) {
			sightings = append(sightings, s)
		}
	}
	for _, s := range sightings {
		from := l.notBeyondUntil(s.revision)
		if s.current {
			from = max(from, s.from)
		}
		steps = append(steps, &step{sighting: s, from: min(from, s.to), deadline: s.to})
	}
	return steps
}

// operation returns the operation of a step. It is nil for initial events, and for a deletion or mark that several deletes may have made.
func (s *step) operation() *operation {
	switch {
	case s.entry != nil:
		return s.entry.writer
	case s.sighting != nil:
		return s.sighting.op
	}
	return s.write
}

// guarantee returns the guarantee that is broken if nothing explains a step.
func (s *step) guarantee() string {
	switch op := s.operation(); {
	case s.sighting == nil && op == nil:
		return "O4"
	case s.sighting == nil:
		return writeGuarantees[op.F]
	case op == nil:
		return "W8"
	case op.F == history.List:
		return listGuarantee(op)
	case op.Outcome == history.Fail:
		return "O7"
	}
	return "O5"
}

// reportSurvivor reports an acknowledged delete whose uid was written again afterwards. It returns false if op is no such delete.
func (r *reporter) reportSurvivor(o *object, op *operation) bool {
	if op == nil {
		return false
	}
	e := o.finalEntries[op.removedUID()]
	if e == nil || e.writer == nil || e.writer.Invoked <= op.Returned {
		return false
	}
	r.broke("D1", between(op.Invoked, e.seen, op.Index, e.writer.Index).about(o.key),
		"data loss: a deletion was not applied: %s %s, but the later %s still has uid %s", op, op.outcome(), e, e.UID)
	return true
}

// reportUnexplained reports a step that cannot have happened, and names the write that was last acknowledged before it.
func (r *reporter) reportUnexplained(o *object, s *step) {
	var what string
	var proof evidence
	switch {
	case s.entry != nil:
		what, proof = fmt.Sprintf("%s has uid %s", s.entry, s.entry.UID), s.entry.proof()
	case s.write != nil:
		what, proof = fmt.Sprintf("%s %s with uid %s", s.write, s.write.outcome(), cmp.Or(s.write.removedUID(), "unknown")), s.write.proof()
	case s.sighting.stream != nil:
		what, proof = s.sighting.String(), between(s.sighting.from, s.deadline, s.sighting.stream.Index)
	default:
		what, proof = s.sighting.String(), s.sighting.op.proof()
	}
	sentence := fmt.Sprintf("no order of the writes to %s explains what clients saw: %s", o.key, what)
	var missed *entry
	if before := o.lastAcknowledged(s); before != nil {
		sentence += fmt.Sprintf("; yet %s %s", before, before.outcome())
		proof.lines = append(proof.lines, before.Index)
		missed = cmp.Or(before.entry, o.deletionBy(before))
	}
	if s.sighting != nil && s.sighting.op != nil {
		r.missed(s.sighting.op, missed, s.guarantee(), proof.about(o.key), "%s", sentence)
		return
	}
	r.broke(s.guarantee(), proof.about(o.key), "%s", sentence)
}

// lastAcknowledged returns the write that changed the object and was the last to be acknowledged before a step, or nil.
func (o *object) lastAcknowledged(s *step) (last *operation) {
	before := s.from
	if s.write != nil || s.entry != nil && s.entry.writer == nil {
		before = s.deadline
	}
	for _, op := range o.ops {
		changed := op.Outcome == history.OK && op.entry != nil || op.removed()
		if changed && op.Returned < before && (last == nil || op.Returned > last.Returned) {
			last = op
		}
	}
	return last
}

// deletionBy returns an entry that stands for an acknowledged delete that has none, with the least revision that it can have.
func (o *object) deletionBy(op *operation) *entry {
	revision := position{last: o.finalEntries[op.removedUID()]}.lastRevision() + 1
	return &entry{Version: &history.Version{Key: o.key, Revision: revision}, object: o, writer: op, by: byAck, deleted: true}
}
