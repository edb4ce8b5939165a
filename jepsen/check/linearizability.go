package check

import (
	"fmt"

	"github.com/leasehold/leasehold/jepsen/history"
)

// An operation takes effect between its call and its answer, so not before the newest revision that any client knew when it was called. A
// write must make a later revision, and a state from that revision on must explain the answer to a read or a refusal. The order of writes
// is known, so one pass in the order of calls decides; no search is needed.

// linearizability judges V3, O5, O7, how fresh lists are (L1), and D3.
type linearizability struct {
	*reporter
	learned []knownRevision // by operation, the newest revision that became known between the call before and its own
	known   knownRevision   // the newest one at the call of the operation that is being judged
	deposed map[int]bool    // indexes of the leaders that reportDeposed has reported
}

// knownRevision is a revision that the store is known to have reached. One of entry, op and stream shows it.
type knownRevision struct {
	revision uint64
	line     int64
	entry    *entry
	op       *operation      // a list or a refusal
	stream   *history.Stream // with a bookmark
}

func (k knownRevision) String() string {
	switch {
	case k.entry != nil:
		return "clients had already seen " + k.entry.String()
	case k.stream != nil:
		return fmt.Sprintf("%s had already received a bookmark at revision %d", describeWatch(k.stream), k.revision)
	}
	return fmt.Sprintf("the response to %s at %s had already shown revision %d", k.op, seconds(k.op.Returned), k.revision)
}

func judgeLinearizability(l *log) Result {
	c := &linearizability{reporter: l.reporter("register", "V3", "O5", "O7", "L1", "D3"), learned: make([]knownRevision, len(l.ops)), deposed: make(map[int]bool)}
	for _, e := range l.newest {
		c.learn(e.seen, knownRevision{revision: e.Revision, line: e.line, entry: e})
	}
	for _, s := range l.h.Streams {
		for _, event := range s.Changes {
			if event.Type == "BOOKMARK" {
				c.learn(event.Time, knownRevision{revision: event.Revision, line: event.Index, stream: &s})
			}
		}
	}
	for i, op := range l.ops {
		if c.learned[i].revision > c.known.revision {
			c.known = c.learned[i]
		}
		c.judge(op)
	}
	c.testedIf(l.faults.leaderChanged(), "D3")
	return c.done()
}

// learn records a revision for the operations that are called after a time.
func (c *linearizability) learn(t int64, k knownRevision) {
	if i := search(c.ops, func(op *operation) bool { return op.Invoked > t }); i < len(c.ops) && k.revision > c.learned[i].revision {
		c.learned[i] = k
	}
}

func (c *linearizability) judge(op *operation) {
	switch {
	case op.entry != nil:
		c.write(op)
	case unjustified(op) && !c.options.Peer:
		c.broke("O7", op.proof(), "impossible response: %s %s. A correct server never responds this way", op, op.outcome())
	case op.F == history.List:
		c.list(op)
	case op.object == nil:
	case op.Version() != nil && (op.F == history.Get || op.Request.Same && op.F != history.Delete):
		c.get(op)
	case op.F == history.Get && op.Request.Revision != "":
		c.notFoundSince(op)
	default:
		c.refusal(op)
	}
}

// write judges that a write made a revision after the one that was known when it was called.
func (c *linearizability) write(op *operation) {
	c.count("V3")
	e := op.entry
	guarantee := "O7" // the finding blames what showed the known revision
	switch k := c.known; {
	case k.revision < e.Revision || k.revision == 0:
		return
	case k.entry == e:
		c.broke(e.by.guarantee(), op.proof(e.line), "a write was visible before it was sent: %s was seen at %s, before the request that wrote it (%s) was sent at %s", e.name(), seconds(e.seen), op, seconds(op.Invoked))
		return
	case k.entry != nil:
		guarantee = "V3"
	case k.stream != nil:
		guarantee = "W7"
	case k.op.F == history.List:
		guarantee = listGuarantee(k.op)
	}
	c.broke(guarantee, op.proof(c.known.line), "writes are out of order: %s got revision %d, but before that request was sent at %s, %s", op, e.Revision, seconds(op.Invoked), c.known)
	c.reportDeposed(op)
}

// get judges a successful read of one object. A write that changed nothing counts as a read without a resourceVersion.
func (c *linearizability) get(op *operation) {
	v := op.Version()
	switch e := c.byRevision[v.Revision]; {
	case v.Revision == 0:
	case v.Key != op.Request.Key:
		c.broke("O5", op.proof(), "wrong object: %s returned %s", op, v.Key)
	case !e.exists() || e.object != op.object: // the key is not judged, or buildLog has reported it
	case op.F != history.Get || op.Request.Revision == "":
		c.count("O5")
		if e.next != nil && e.next.Revision <= c.known.revision {
			c.stale(op, e.next, "O5", fmt.Sprintf("%s returned revision %d at %s", op, v.Revision, seconds(op.Returned)))
		}
	case op.Request.RevisionNumber() > 0:
		c.result.Checked++
		if e.next != nil && e.next.Revision <= op.Request.RevisionNumber() {
			c.broke("O5", op.proof(), "stale read: %s requested revision %s or newer, but got revision %d, which had been replaced by %s", op, op.Request.Revision, e.Revision, e.next)
		}
	}
}

// list judges how fresh a list is, and records the revision that it shows for later operations.
func (c *linearizability) list(op *operation) {
	if !op.Listed() || op.Answer.Revision == 0 {
		return
	}
	c.learn(op.Returned, knownRevision{revision: op.Answer.Revision, line: op.Index, op: op})
	if op.Request.Revision != "" || op.Request.Page > 0 {
		return
	}
	c.count("L1")
	if op.Answer.Revision < c.known.revision {
		c.stale(op, c.known.entry, "L1", fmt.Sprintf("%s returned the state at revision %d at %s", op, op.Answer.Revision, seconds(op.Returned)))
	}
}

// stale reports an answer that is older than the known revision. missed is a change that it does not show, or nil.
func (c *linearizability) stale(op *operation, missed *entry, guarantee, what string) {
	if missed != c.known.entry {
		what += ", which is older than " + missed.String()
	}
	proof := op.proof(c.known.line).and(missed)
	if missed != nil {
		proof = proof.about(missed.Key)
	}
	c.missed(op, missed, guarantee, proof, "stale read: %s; yet when the request was sent at %s, %s", what, seconds(op.Invoked), c.known)
	c.reportDeposed(op)
}

// refusal judges a 404, 409 or 422 as a read: what it says about the object must have been true between call and answer (O7).
func (c *linearizability) refusal(op *operation) {
	holds, o := claim(op), op.object
	if holds == nil || o.uncertain(op.Returned) || !c.options.own(o.key) {
		return
	}
	c.count("O7")
	atCall := o.at(c.known.revision)
	if atCall == nil && len(o.entries) > 0 && o.entries[0].deleted {
		return // the object existed before the history began
	}
	if e, ok := explain(op, c.known.revision, holds); !ok {
		var missed *entry
		if op.Refusal() == 404 {
			missed = atCall
		}
		c.missed(op, missed, "O7", op.proof().and(atCall), "unjustified error: %s %s. The request was sent at %s. At that time, %s. No concurrent write explains the error",
			op, op.outcome(), seconds(op.Invoked), describeState(atCall))
		c.reportDeposed(op)
	} else if e != atCall {
		c.learn(op.Returned, knownRevision{revision: e.Revision, line: op.Index, op: op})
	}
}

// notFoundSince judges a 404 for a read that asked for a state not older than a revision.
func (c *linearizability) notFoundSince(op *operation) {
	since := op.Request.RevisionNumber()
	if op.Refusal() != 404 || since == 0 || op.object.uncertain(op.Returned) {
		return
	}
	c.result.Checked++
	if _, ok := explain(op, since, func(s state) bool { return s.revision == 0 }); !ok {
		e := op.object.at(since)
		c.broke("O5", op.proof(e.line), "404 for an existing object: %s requested revision %d or newer. At that revision, %s. The object still existed when the response arrived", op, since, describeState(e))
	}
}

// explain returns the first state of an operation's object, from a revision on, in which a claim holds. It returns false if there is none,
// or if the write that made it was called only after the operation's answer.
func explain(op *operation, since uint64, holds func(state) bool) (*entry, bool) {
	if e := op.object.at(since); holds(stateAfter(e)) {
		return e, true
	}
	for _, e := range after(op.object.entries, since) {
		if holds(stateAfter(e)) {
			return e, e.writer == nil || e.writer.Invoked <= op.Returned
		}
	}
	return nil, false
}
