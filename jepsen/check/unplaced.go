package check

import "github.com/leasehold/leasehold/jepsen/history"

// Unplaced writes are indexed by what they can do, so that judging an entry takes the same time for any number of them.

// effect is what an unplaced write can do to an existing object, and its preconditions. Without a field, it stands for any modification.
type effect struct {
	revision uint64 // 0 for any
	uid      string // "" for any
	marks    bool   // the write is a delete, which modifies an object that has finalizers
	field    field
	value    string
}

// addUnplaced records an unplaced write. Writes must be added in the order of their calls, after the log has been indexed.
func (o *object) addUnplaced(op *operation) {
	o.unplaced = append(o.unplaced, op)
	if op.F != history.Delete && o.firstModifier == nil {
		o.firstModifier = op
	}
	if op.onlyCreates() || op.removed() {
		return
	}
	demanded, uid := op.Request.RevisionNumber(), op.Request.UID
	o.addEffect(effect{revision: demanded, uid: uid, marks: op.F == history.Delete}, op)
	if op.F == history.Delete {
		return
	}
	if e := o.at(demanded); e != nil {
		demanded = e.Revision // another unplaced write may have made the demanded revision after this entry
	}
	for _, f := range fields {
		if !op.omits(f) {
			o.addEffect(effect{revision: demanded, uid: uid, field: f, value: f.of(op.sent())}, op)
		}
	}
}

func (o *object) addEffect(what effect, op *operation) {
	if o.effects == nil {
		o.effects = make(map[effect]*operation)
	}
	if o.effects[what] == nil {
		o.effects[what] = op
	}
}

// uncertain reports whether a write whose outcome is unknown may have changed the object before a time.
func (o *object) uncertain(before int64) bool {
	return len(o.unplaced) > 0 && o.unplaced[0].Invoked < before
}

// mayBeModified reports whether an unplaced write other than a delete was called before a time.
func (o *object) mayBeModified(before int64) bool {
	return o.firstModifier != nil && o.firstModifier.Invoked < before
}

// certain reports whether no unplaced write can have taken effect between an entry and the one before it.
func (e *entry) certain() bool {
	if !e.object.uncertain(e.seen) {
		return true
	}
	if !e.keepsUID() || e.object.foreign {
		return false
	}
	mayBeMarked := len(e.prev.Elements) > 0 && e.mayFollow(effect{marks: true})
	return !mayBeMarked && !e.mayFollow(effect{})
}

// mayInherit reports whether an unplaced write can have set a field to the entry's value since the entry before.
func (e *entry) mayInherit(f field) bool {
	if e.certain() {
		return false
	}
	return !e.keepsUID() || e.object.foreign || e.mayFollow(effect{field: f, value: f.of(e.Version)})
}

// mayFollow reports whether an unplaced write can have had an effect between an entry and the one before it, which must exist.
func (e *entry) mayFollow(what effect) bool {
	for _, revision := range []uint64{0, e.prev.Revision} {
		for _, uid := range []string{"", e.prev.UID} {
			what.revision, what.uid = revision, uid
			if op := e.object.effects[what]; op != nil && op.Invoked < e.seen {
				return true
			}
		}
	}
	return false
}
