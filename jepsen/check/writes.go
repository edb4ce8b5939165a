package check

import (
	"cmp"

	"github.com/leasehold/leasehold/jepsen/history"
)

// writeGuarantees are the guarantees for each kind of write.
var writeGuarantees = map[string]string{history.Create: "O1", history.Update: "O2", history.Put: "O2", history.Patch: "O3", history.Delete: "O4"}

// judgeWrites judges each accepted write against the version before it: its preconditions and content (O1 to O4), and the object's uid and
// creation time (O6).
func judgeWrites(l *log) Result {
	r := l.reporter("writes", "O1", "O2", "O3", "O4", "O6")
	creations := make(map[string]*entry) // by uid
	for _, e := range l.entries {
		if e.disputed {
			continue
		}
		r.count("O6")
		if e.writer != nil {
			r.tested(writeGuarantees[e.writer.F])
			r.judgePreconditions(e)
		}
		if op := cmp.Or(e.writer, e.author); op != nil {
			r.judgeContent(e, op)
		}
		r.judgeUID(e, creations)
	}
	// A write that changes nothing returns the version that it was based on. buildLog judges that it makes no new revision.
	for _, op := range l.ops {
		if v := op.Version(); v != nil && op.Request.Same && op.Request.RevisionNumber() > 0 && v.Revision != op.Request.RevisionNumber() {
			r.broke("V5", op.proof(), "a no-op write returned a different revision: %s left the object unchanged at revision %s, but returned revision %d", op, op.Request.Revision, v.Revision)
		}
	}
	return r.done()
}

// judgePreconditions judges that the state before a write allowed it.
func (r *reporter) judgePreconditions(e *entry) {
	op, before := e.writer, stateAfter(e.prev)
	// The log may lack changes just before this one. They cannot excuse the write if the object kept its uid and the write demanded another
	// uid or an older revision, because revisions only rise.
	demanded := op.Request.RevisionNumber()
	outdated := !op.onlyCreates() && before.uid != "" && before.uid == e.UID && (0 < demanded && demanded < before.revision || differ(op.Request.UID, e.UID))
	switch {
	case op.F == history.Delete && op.object != e.object:
		r.broke("O4", op.proof().and(e.prev).about(e.Key, op.Request.Key), "the wrong object was deleted: %s deleted %s", op, e.Key)
	case !before.accepts(op) && (e.certain() || outdated):
		r.broke(writeGuarantees[op.F], op.proof().and(e.prev), "a write should have been rejected: %s created revision %d although %s (the write's preconditions: resourceVersion %s, uid %s)",
			op, e.Revision, describeState(e.prev), cmp.Or(op.Request.Revision, "none"), cmp.Or(op.Request.UID, "none"))
	}
}

// judgeContent judges that a version holds the values that its writer sent. Values that a patch leaves out must stay as they were.
func (r *reporter) judgeContent(e *entry, op *operation) {
	if op.F == history.Delete {
		return
	}
	want := op.sent()
	if op.omits(groupField) {
		want.Group = e.origin(groupField).Group
	}
	if op.omits(holderField) {
		want.Holder = e.origin(holderField).Holder
	}
	if op.omits(transitionsField) {
		want.Transitions = e.origin(transitionsField).Transitions
	}
	if e.Group != want.Group || e.Holder != want.Holder || e.Transitions != want.Transitions {
		r.broke(writeGuarantees[op.F], op.proof(), "wrong content was stored: %s should have stored group label %q, holder %q and leaseTransitions %d, but revision %d has group label %q, holder %q and leaseTransitions %d",
			op, want.Group, want.Holder, want.Transitions, e.Revision, e.Group, e.Holder, e.Transitions)
	}
}

// origin returns the version whose value a patch must have kept in a field that it left out. If nothing proves a difference, that is its own.
func (e *entry) origin(f field) *history.Version {
	if !e.prev.exists() || e.prev.disputed || f.of(e.Version) == f.of(e.prev.Version) || e.mayInherit(f) {
		return e.Version
	}
	return e.prev.Version
}

// judgeUID judges that an object keeps its uid and creation time until it is deleted, and that no later object has the same uid (O6).
func (r *reporter) judgeUID(e *entry, creations map[string]*entry) {
	switch before := e.prev; {
	case !before.exists():
		if e.deleted || e.UID == "" {
			return
		}
		if first := creations[e.UID]; first != nil {
			r.broke("O6", e.proof().and(before).and(first), "a uid was reused: %s was created with uid %s in revision %d, but %s got the same uid in revision %d", e.Key, e.UID, e.Revision, first.Key, first.Revision)
			return
		}
		creations[e.UID] = e
	case e.writer != nil && e.writer.F == history.Create || !e.certain() || before.disputed:
	case differ(e.UID, before.UID):
		r.broke("O6", e.proof().and(before), "the uid of %s changed from %s to %s in %s, although the object was not deleted", e.Key, before.UID, e.UID, e)
	case differ(e.Created, before.Created):
		r.broke("O6", e.proof().and(before), "the creationTimestamp of %s changed from %d to %d in %s", e.Key, before.Created, e.Created, e)
	}
}
