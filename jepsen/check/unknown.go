package check

import (
	"cmp"
	"slices"

	"github.com/leasehold/leasehold/jepsen/history"
	"github.com/leasehold/leasehold/jepsen/internal/english"
)

// resolveUnknown decides about the writes that have no entry. A write that no client saw had no effect if the log is complete up to a
// revision that the store still had when the write could no longer take effect. Otherwise it stays unplaced.
func (b *logBuilder) resolveUnknown() {
	until, final := b.endOfCoverage()
	since := int64(history.Never) // by when the store had certainly reached the start of the watches that cover final
	if c := b.covering(final, final); c != nil {
		since = b.firstReached(c.from)
	}
	resolved := 0
	for _, op := range b.ops {
		unanswered, deleted := op.Outcome == history.Info, op.removed()
		harmless := op.Request.Same && (op.Outcome == history.OK || op.F == history.Patch || op.Request.UID != "") // it cannot create the object
		if !history.Writes(op.F) || op.entry != nil || !b.options.own(op.Request.Key) || harmless || !unanswered && !deleted {
			continue
		}
		watched := since < op.Invoked
		switch v := op.Version(); {
		case unanswered && max(op.Settled, b.faults.healed) <= until-int64(b.options.Settle) && (watched || op.object != nil && b.complete(op.object, b.knownBefore(op.Invoked), final)):
			resolved++
		case v != nil && v.UID != "" && b.reused[v.UID] != nil:
			e := b.reused[v.UID]
			other := cmp.Or(e.writer, op)
			b.broke("D1", between(min(op.Invoked, other.Invoked, e.seen), max(op.Returned, other.Invoked), op.Index, other.Index, e.line).about(op.Request.Key),
				"data loss: the cluster used one revision for two changes: %s %s, and a watch saw it as revision %d, but clients also saw %s", op, op.outcome(), e.Revision, e)
		case v != nil && v.UID != "" && op.Returned < until && watched:
			b.broke("D1", op.proof(), "data loss: a deletion was not applied: %s %s, but watches did not see it delete uid %s. They received every change up to revision %d", op, op.outcome(), v.UID, final)
		default:
			b.undecided++
			if op.object != nil {
				op.object.addUnplaced(op)
			}
		}
	}
	b.result.Note = english.Count(resolved, "write") + " got no definite response and turned out to have had no effect"
	if b.undecided > 0 {
		b.result.Note += "; the outcome of " + english.Count(b.undecided, "write") + " is unknown"
	}
}

// endOfCoverage returns the latest time at which the store was certainly not beyond a revision that watches reached, and that revision.
func (l *log) endOfCoverage() (int64, uint64) {
	for _, op := range slices.Backward(l.ops) {
		var revision uint64
		if op.Outcome == history.OK && op.entry != nil {
			revision = op.entry.Revision
		} else if op.Listed() && op.Request.Revision == "" && op.Request.Page == 0 {
			revision = op.Answer.Revision
		}
		if n := len(l.covered); n > 0 && revision > 0 && revision <= l.covered[n-1].to {
			return op.Invoked, revision
		}
	}
	return 0, 0
}
