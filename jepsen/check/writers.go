package check

import (
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/jepsen/history"
)

// Each change has one operation that made it, and each operation makes at most one change (A1), none if it was refused (A2 to A4).

// findWriter finds the operation whose ID a new version carries.
func (b *logBuilder) findWriter(e *entry, o observation) {
	op := o.op
	if o.by != byAck || op.Request.ID != e.ID {
		op = b.writers[e.ID]
	}
	if op == nil {
		if e.needsWriter() {
			b.broke(o.by.guarantee(), e.proof(), "unexplained write: %s saw %s, which no recorded request wrote (write ID %q)", o.client(), e.name(), e.ID)
		}
		return
	}
	switch earlier := op.entry; {
	case earlier != nil && e.mayBeMarkOf(earlier):
		b.repeats = append(b.repeats, e)
	case earlier != nil && op.Outcome == history.Info && earlier.mayBeMarkOf(e):
		earlier.writer = nil
		e.setWriter(op)
		b.repeats = append(b.repeats, earlier)
	case earlier != nil && e.object.foreign && earlier.object == e.object && !b.resent[e.ID]: // electors change the object and leave the ID on it
	case earlier != nil:
		b.reportRepeat(op, e)
	case op.object != nil && op.object != e.object:
		b.reportWriter("A1", op, e, fmt.Sprintf("a write changed the wrong object: %s created %s", op, e.name()))
	default:
		e.setWriter(op)
		if op.Outcome == history.Fail && !b.reported[op] {
			b.reported[op] = true
			b.failedWithEffect(op, e)
		}
	}
}

// reportRepeat reports a second entry with the ID of a write.
func (b *logBuilder) reportRepeat(op *operation, e *entry) {
	if b.resent[e.ID] {
		b.reportWriter("V5", op, e, fmt.Sprintf("a no-op write created a new revision: %s repeats what %s had written in revision %d", e.name(), op, op.entry.Revision))
		return
	}
	b.reportWriter("A1", op, e, fmt.Sprintf("a write was applied twice: %s created both %s and %s", op, op.entry.name(), e.name()))
}

// reportWriter reports an entry that a write should not have made, once for each write.
func (b *logBuilder) reportWriter(guarantee string, op *operation, e *entry, sentence string) {
	if !b.reported[op] {
		b.reported[op] = true
		b.broke(guarantee, between(op.Invoked, e.seen, e.line, op.Index).about(e.Key), "%s", sentence)
	}
}

// findDeleters finds the operation that made each deletion. A deletion shows the ID of the write before it, so the uid identifies it: each
// uid is deleted once.
func (b *logBuilder) findDeleters() {
	deletions := slices.DeleteFunc(slices.Clone(b.entries), (*entry).exists)
	byUID := make(map[string]*entry)
	for _, e := range deletions {
		if first := byUID[e.UID]; first != nil {
			b.broke("A1", between(first.seen, e.seen, e.line, first.line).about(e.Key), "the object with uid %s was deleted twice, in revisions %d and %d", e.UID, first.Revision, e.Revision)
		} else if e.UID != "" {
			byUID[e.UID] = e
		}
	}
	deletes := make(map[*object][]*operation)
	for _, op := range b.ops {
		if op.F != history.Delete || op.entry != nil || op.marked() {
			continue
		}
		if v := op.Version(); v != nil && byUID[v.UID] != nil {
			other := byUID[v.UID].writer
			if other == nil {
				byUID[v.UID].setDeleter(op)
				continue
			}
			b.broke("A1", between(other.Invoked, op.Returned, op.Index, other.Index).about(op.Request.Key), "two deletes of the object with uid %s were both acknowledged: %s and %s", v.UID, op, other)
		}
		deletes[op.object] = append(deletes[op.object], op)
	}
	slices.SortFunc(deletions, compareRevisions)
	for _, e := range deletions {
		if e.writer == nil && e.needsWriter() {
			b.inferDeleter(e, deletes[e.object])
		}
	}
}

// inferDeleter handles a deletion whose uid is in no answer. It belongs to a delete if no other can have made it.
func (b *logBuilder) inferDeleter(e *entry, deletes []*operation) {
	var possible []*operation
	var failed *operation
	for _, op := range deletes {
		switch {
		case op.Invoked >= e.seen || op.entry != nil || differ(op.Request.UID, e.UID) || differ(op.removedUID(), e.UID):
		case op.Outcome == history.Fail:
			failed = op
		default:
			possible = append(possible, op)
		}
	}
	switch {
	case len(possible) == 1:
		e.setDeleter(possible[0])
	case len(possible) > 1:
	case failed != nil:
		b.failedWithEffect(failed, e)
	default:
		b.broke("W4", e.proof(), "unexplained deletion: revision %d deleted %s, but no recorded request asked for that", e.Revision, e.Key)
	}
}

// failedWithEffect reports a write that made a change although its answer says that it never will. If the store's state was the reason, the
// store accepted one copy of the write and refused another: a node forwarded it twice (A4).
func (b *logBuilder) failedWithEffect(op *operation, e *entry) {
	proof := between(op.Invoked, e.seen, e.line, op.Index).about(e.Key)
	if op.Answer != nil && op.Answer.RetryAfter && !e.deleted {
		b.broke("A3", proof, "a write that was reported as safe to retry took effect: %s %s (the response had a Retry-After header), but created %s", op, op.outcome(), e)
		return
	}
	b.broke("A2", proof, "a failed write took effect: %s %s, but created %s", op, op.outcome(), e)
	if code := op.Refusal(); code == 404 || code == 409 || code == 422 {
		b.broke("A4", proof, "a write was executed twice, probably because a node forwarded it twice: one attempt (%s) %s, and the other created %s", op, op.outcome(), e.name())
	}
}

// needsWriter reports whether an operation of the history must have made the entry, and not an elector or another client.
func (e *entry) needsWriter() bool { return !e.object.foreign && (e.ID != "" || e.object.written) }

// setWriter records that an operation, and no other, made the entry.
func (e *entry) setWriter(op *operation) {
	if e.writer != nil {
		e.writer.entry = nil
	}
	e.writer, op.entry = op, e
}

// setDeleter is setWriter for a delete whose answer has no revision, and so has not counted as an observation yet.
func (e *entry) setDeleter(op *operation) {
	e.setWriter(op)
	if op.Outcome == history.OK {
		e.observed(byAck, op.Returned, op.Index)
	}
}

// guarantee returns the guarantee that is broken if these sources showed a version that had not been written.
func (by source) guarantee() string {
	switch by &^ byAck {
	case byWatch:
		return "W4"
	case byList, byList | byWatch:
		return "L1"
	}
	return "O5"
}
