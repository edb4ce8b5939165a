package check

import (
	"slices"

	"github.com/leasehold/leasehold/jepsen/history"
)

// The first delete of an object with finalizers only marks it, in a new revision that has the ID and the content of the version before.
// Further deletes return the current version. The history does not record the mark itself, so it is inferred from the repeated ID.

// marked reports whether an operation is an acknowledged delete that left its object in place.
func (op *operation) marked() bool {
	return op.F == history.Delete && op.Outcome == history.OK && !op.removed()
}

// mayBeMarkOf reports whether an entry can be the mark of an earlier one with the same ID.
func (e *entry) mayBeMarkOf(original *entry) bool {
	changed := func(f field) bool { return f.of(e.Version) != f.of(original.Version) }
	sameObject := e.object == original.object && !e.object.foreign && e.UID == original.UID
	sameContent := slices.Equal(e.Elements, original.Elements) && !slices.ContainsFunc(fields, changed)
	return sameObject && sameContent && len(e.Elements) > 0 && e.Revision > original.Revision
}

// findMarkers finds the delete that made each mark. If several can have made it, it has no writer.
func (b *logBuilder) findMarkers() {
	slices.SortFunc(b.repeats, compareRevisions)
	marked := make(map[string]bool) // by uid
	for _, e := range b.repeats {
		deletes := slices.DeleteFunc(slices.Clone(e.object.deletes), func(op *operation) bool { return !op.mayHaveMarked(e) })
		if len(deletes) == 0 || marked[e.UID] {
			b.reportRepeat(b.writers[e.ID], e)
			continue
		}
		e.mark, marked[e.UID] = true, true
		if len(deletes) == 1 {
			e.setDeleter(deletes[0])
		}
	}
	for _, e := range b.entries {
		if !marked[e.UID] && b.mayHideOriginal(e) {
			e.author = e.writer
			e.author.entry, e.writer = nil, nil
		}
	}
}

// mayHideOriginal reports whether the only entry with the ID of an unanswered write can be the mark of a version that no client saw.
func (b *logBuilder) mayHideOriginal(e *entry) bool {
	if e.deleted || len(e.Elements) == 0 || e.writer == nil || e.writer.Outcome != history.Info {
		return false
	}
	mayBeMarked := len(e.object.deletes) > 0 && e.object.deletes[0].Invoked < e.seen
	return mayBeMarked && b.covering(b.knownBefore(e.writer.Invoked), e.Revision) == nil
}

// mayHaveMarked reports whether a delete can have made an entry, if that is a mark.
func (op *operation) mayHaveMarked(e *entry) bool {
	if op.entry != nil || op.Invoked >= e.seen || differ(op.Request.UID, e.UID) {
		return false
	}
	if op.marked() {
		return op.Version().Revision == e.Revision
	}
	demanded := op.Request.RevisionNumber()
	return op.Outcome == history.Info && (demanded == 0 || position{last: e.prev}.lastRevision() <= demanded && demanded < e.Revision)
}
