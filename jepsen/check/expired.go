package check

import "time"

// recent is how long after a client first saw a revision a node must still know it. This holds only if the node had no fault in that time
// and as long before: after a snapshot or a restored backup it may know less of the past.
const recent = int64(10 * time.Second)

// judgeExpired judges a 410 that a node gave to a list or watch of a revision.
func (r *reporter) judgeExpired(guarantee string, proof evidence, client, node string, revision uint64) {
	e, at := r.byRevision[revision], proof.to
	if r.options.Remembers && e != nil && e.seen <= at && at-e.seen <= recent && len(r.faults.of(node, e.seen-recent, at)) == 0 {
		r.broke(guarantee, proof, "a recent revision was rejected as too old: %s got 410 for revision %d, which clients first saw only %s earlier", client, revision, length(at-e.seen))
	}
}
