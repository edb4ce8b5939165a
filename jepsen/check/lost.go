package check

import (
	"slices"

	"github.com/leasehold/leasehold/jepsen/history"
)

// missed reports that a read of the current state does not show an entry. If the entry is lost, and not only late at one node, the finding
// is about durability (D1, D2, W11) instead of the read's own guarantee.
func (r *reporter) missed(op *operation, e *entry, guarantee string, proof evidence, format string, values ...any) {
	if e != nil && r.final(op) && r.lost(e) {
		format = "data loss: " + format
		switch {
		case e.by&byAck != 0:
			guarantee = "D1"
		case e.by&(byRead|byList) != 0:
			guarantee = "D2"
		default:
			guarantee = "W11"
		}
	}
	r.broke(guarantee, proof, format, values...)
}

// final reports whether an operation reads the current state after all writes were settled and all faults were over.
func (l *log) final(op *operation) bool {
	return (op.Request.Revision == "" || history.Writes(op.F)) && op.Invoked > max(l.lastWrite, l.faults.healed)
}

// lost reports whether no read after the end of all writes and faults shows an entry, or a later version of its object.
func (l *log) lost(e *entry) bool {
	late := l.ops[search(l.ops, func(op *operation) bool { return op.Invoked > max(l.lastWrite, l.faults.healed) }):]
	return !slices.ContainsFunc(late, func(op *operation) bool { return op.shows(e) })
}

func (op *operation) shows(e *entry) bool {
	get := op.F == history.Get && op.object == e.object
	list := op.Listed() && scopeOf(op.Request).contains(e.Key) && op.Request.Page == 0 && !op.Answer.More
	sameKey := func(v history.Version) bool { return v.Key == e.Key }
	if e.deleted {
		return get && op.Refusal() == 404 || list && op.Answer.Revision >= e.Revision && !slices.ContainsFunc(op.Answer.Items, sameKey)
	}
	notOlder := func(v history.Version) bool { return sameKey(v) && v.Revision >= e.Revision }
	return get && op.Version() != nil && notOlder(*op.Version()) || list && slices.ContainsFunc(op.Answer.Items, notOlder)
}
