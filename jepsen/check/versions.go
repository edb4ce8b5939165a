package check

import (
	"slices"

	"github.com/leasehold/leasehold/jepsen/history"
)

// logBuilder makes the log, and judges that all clients saw the same versions.
type logBuilder struct {
	*reporter
	elected  map[string]bool     // keys of the leases that electors hold
	resent   map[string]bool     // IDs that a write without a change sent again
	reported map[*operation]bool // writes that findWriter has reported
	reused   map[string]*entry   // by the uid of a deleted object: another change that has the revision of the deletion
	repeats  []*entry            // that have the ID of an earlier entry, and may be its mark
}

// observation is one client's view of a revision.
type observation struct {
	*history.Version
	deleted    bool
	by         source
	time, line int64
	op         *operation      // whose answer showed it, or nil
	stream     *history.Stream // whose event showed it, or nil
}

func (o observation) client() string {
	if o.stream != nil {
		return describeWatch(o.stream)
	}
	return o.op.String()
}

// buildLog builds the log from all answers and events: first those of acknowledged writes, then gets and lists, then watches. It judges V1,
// V2, V5 and A1 to A4, and that an operation of the history wrote each version.
func buildLog(h *history.History, options Options) (*log, Result) {
	l := &log{
		h: h, options: options, faults: newFaults(h, options.Nodes), ops: make([]*operation, 0, len(h.Operations)),
		writers: make(map[string]*operation, len(h.Operations)/2), objects: make(map[string]*object), byRevision: make(map[uint64]*entry, len(h.Operations)/2),
		entriesIn: make(map[string][]*entry), objectsIn: make(map[string][]*object),
	}
	b := &logBuilder{
		reporter: l.reporter("versions", "V1", "V2", "V5", "A1", "A2", "A3", "A4"), elected: electedKeys(h),
		resent: make(map[string]bool), reported: make(map[*operation]bool), reused: make(map[string]*entry),
	}
	for i := range h.Operations {
		b.addOperation(&operation{Operation: &h.Operations[i]})
	}
	b.addAcks()
	b.addReads()
	b.addEvents(false)
	b.addEvents(true)
	b.findDeleters()
	l.index()
	l.findCovered()
	b.findMarkers()
	b.resolveUnknown()
	b.result.Checked = len(l.entries)
	b.tested("V1", "V2", "A1", "A2", "A3", "A4")
	b.testedIf(len(b.resent) > 0, "V5")
	return l, b.done()
}

// object returns the object of a key, and adds it if it is new.
func (b *logBuilder) object(key string) *object {
	o := b.objects[key]
	if o == nil {
		o = &object{key: key, finalEntries: make(map[string]*entry), elected: b.elected[key], foreign: b.elected[key] || hasAnyPrefix(key, b.options.Foreign)}
		b.objects[key] = o
	}
	return o
}

// addOperation indexes an operation by ID and by object. It judges the format of its answer (V1), and Retry-After (A3).
func (b *logBuilder) addOperation(op *operation) {
	b.ops = append(b.ops, op)
	if key := op.Request.Key; key != namespaceOf(key) {
		op.object = b.object(key)
		op.object.ops = append(op.object.ops, op)
		op.object.written = op.object.written || history.Writes(op.F)
		if op.marked() || op.F == history.Delete && op.Outcome == history.Info {
			op.object.deletes = append(op.object.deletes, op)
		}
	}
	if op.Answer != nil && op.Answer.Malformed != "" {
		b.broke("V1", op.proof(), "%s got a malformed response: %s", op, op.Answer.Malformed)
	}
	if !history.Writes(op.F) {
		return
	}
	if op.Settled != history.Never {
		b.lastWrite = max(b.lastWrite, op.Settled)
	}
	if id := op.Request.ID; op.Request.Same && id != "" {
		b.resent[id] = true
	} else if op.F != history.Delete && id != "" {
		b.writers[id] = op
	}
	if op.Outcome == history.Info && op.Answer != nil && op.Answer.RetryAfter && op.Answer.Code >= 500 {
		b.broke("A3", op.proof(), "unsafe Retry-After: %s got %d %s with that header, although the write may have taken effect. A retry could apply the write twice", op, op.Answer.Code, op.Answer.Reason)
	}
}

func (b *logBuilder) addAcks() {
	for _, op := range b.ops {
		v := op.Version()
		if v == nil || v.Revision == 0 || !history.Writes(op.F) || op.Request.Same || op.marked() {
			continue
		}
		switch e := b.add(observation{Version: v, deleted: op.removed(), by: byAck, time: op.Returned, line: op.Index, op: op}); {
		case e == nil:
		case op.F == history.Delete:
			e.setWriter(op)
		case e.writer != op && !e.disputed:
			e.disputed = true
			b.broke("V2", op.proof(e.line).about(v.Key), "wrong revision in a response: the response to %s reported %s, but that request did not write that revision", op, e.name())
		}
	}
}

func (b *logBuilder) addReads() {
	for _, op := range b.ops {
		if v := op.Version(); v != nil && v.Revision > 0 && (op.F == history.Get || op.Request.Same || op.marked()) {
			b.add(observation{Version: v, by: byRead, time: op.Returned, line: op.Index, op: op})
		} else if op.Listed() {
			for i := range op.Answer.Items {
				b.add(observation{Version: &op.Answer.Items[i], by: byList, time: op.Returned, line: op.Index, op: op})
			}
		}
	}
}

// addEvents adds the events of the watches with or without a selector, and judges their format (V1). With a selector, DELETED may only mean
// that the object left the selection. So it makes no entry; if no other client saw its revision, the checker of watches reports that.
func (b *logBuilder) addEvents(selecting bool) {
	for _, s := range b.h.Streams {
		if (s.Request.Group != "") != selecting {
			continue
		}
		for _, c := range s.Changes {
			if c.Malformed != "" {
				b.broke("V1", instant(c.Time, c.Index), "%s got a malformed event: %s", describeWatch(&s), c.Malformed)
			}
			if c.Version == nil || c.Version.Revision == 0 {
				continue
			}
			o := observation{Version: c.Version, deleted: c.Type == "DELETED", by: byWatch, time: c.Time, line: c.Index, stream: &s}
			if !selecting || !o.deleted {
				b.add(o)
			} else if e := b.byRevision[o.Revision]; e != nil && e.Key == o.Key {
				e.observed(byWatch, c.Time, c.Index)
			} else if e != nil {
				b.compare(e, o)
			}
		}
	}
}

// add adds one observation. It returns its entry, or nil if the key is not judged.
func (b *logBuilder) add(o observation) *entry {
	if !b.options.own(o.Key) {
		return nil
	}
	if e := b.byRevision[o.Revision]; e != nil {
		if o.deleted && (!e.deleted || e.UID != o.UID) {
			b.reused[o.UID] = e
		}
		e.observed(o.by, o.time, o.line)
		b.compare(e, o)
		return e
	}
	e := &entry{Version: o.Version, object: b.object(o.Key), seen: o.time, line: o.line, by: o.by, deleted: o.deleted}
	b.entries, b.byRevision[e.Revision] = append(b.entries, e), e
	if !o.deleted {
		b.findWriter(e, o)
	}
	return e
}

// observed records that an answer or event showed the entry.
func (e *entry) observed(by source, time, line int64) {
	e.by |= by
	if time < e.seen {
		e.seen, e.line = time, line
	}
}

// compare judges that a client saw the same in a revision as the others (V2). If only a watch differs from the answer to the writer, in uid
// or content, the watch is wrong (W4).
func (b *logBuilder) compare(e *entry, o observation) {
	guarantee, ofContent := "V2", "V2"
	if o.by == byWatch && e.by&byAck != 0 {
		ofContent = "W4"
	}
	var saw string
	switch {
	case e.disputed:
		return
	case e.Key != o.Key:
		saw = "a change of " + o.Key
	case o.deleted && !e.deleted:
		saw = "that " + e.Key + " was deleted"
	case e.deleted && !o.deleted:
		saw = "that " + e.Key + " existed"
	case e.ID != o.ID && !(e.deleted && e.writer != nil):
		saw = "write " + o.ID + " instead of " + e.ID
	case differ(e.UID, o.UID):
		guarantee, saw = ofContent, "uid "+o.UID+" instead of "+e.UID
	case differ(e.Digest, o.Digest) && !e.deleted:
		guarantee, saw = ofContent, "different content"
	default:
		return
	}
	e.disputed = true
	proof := between(min(e.seen, o.time), max(e.seen, o.time), o.line, e.line).about(slices.Compact([]string{e.Key, o.Key})...)
	b.broke(guarantee, proof, "clients disagree about a revision: %s saw %s, but other clients saw %s", o.client(), saw, e)
}

// differ reports whether two values are both known and not equal. The zero value means unknown.
func differ[T comparable](a, b T) bool {
	var unknown T
	return a != b && a != unknown && b != unknown
}
