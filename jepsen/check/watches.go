package check

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/jepsen/history"
)

// judgeWatches judges each stream by itself against the whole log. Between the revision where it began and the last one that it reported,
// the stream must have delivered each matching change once, in order, with the right type and content.
func judgeWatches(l *log) Result {
	r := l.reporter("watch", "W1", "W2", "W3", "W4", "W5", "W6", "W7", "W8", "W9", "W10", "D5")
	deletes := l.unplacedDeletes()
	for _, s := range l.h.Streams {
		w := &watchCheck{reporter: r, stream: &s, scope: scopeOf(s.Request), name: describeWatch(&s)}
		if s.Outcome == history.Fail && s.Answer != nil && s.Answer.Code == 410 {
			r.judgeExpired("W6", between(s.Invoked, s.Ended, s.Index), w.name, s.Node, s.Request.RevisionNumber())
		} else if len(s.Changes) > 0 && s.Changes[0].Code == 410 {
			r.judgeExpired("W6", between(s.Invoked, s.Changes[0].Time, s.Changes[0].Index), w.name, s.Node, s.Request.RevisionNumber())
		}
		if s.Outcome == history.OK {
			r.tested("D5")
			r.result.Checked += len(s.Changes)
			findings := len(r.result.Findings)
			w.judge()
			if len(r.result.Findings) == findings { // otherwise the stream's range is in doubt
				w.judgeDeletes(deletes[w.scope.key])
			}
		}
	}
	return r.done()
}

// unplacedDeletes returns the unplaced deletes that were acknowledged with a uid, by the key of a scope and sorted by the time of the answer.
func (l *log) unplacedDeletes() map[string][]*operation {
	deletes := make(map[string][]*operation)
	for key, objects := range l.objectsIn {
		for _, o := range objects {
			deletes[key] = append(deletes[key], slices.DeleteFunc(slices.Clone(o.unplaced), func(op *operation) bool { return op.removedUID() == "" })...)
		}
		slices.SortStableFunc(deletes[key], func(a, b *operation) int { return cmp.Compare(a.Returned, b.Returned) })
	}
	return deletes
}

// watchCheck judges one stream.
type watchCheck struct {
	*reporter
	stream *history.Stream
	scope  scope
	name   string

	start    uint64           // the revision that it began after
	last     uint64           // the last revision delivered or acknowledged by a bookmark
	bookmark uint64           // the last bookmark
	pending  []*entry         // the entries of its scope after last
	lines    map[uint64]int64 // see firstLine
}

func (w *watchCheck) judge() {
	changes, ok := w.judgeStart()
	if !ok {
		return
	}
	w.last, w.pending = w.start, after(w.entriesIn[w.scope.key], w.start)
	for _, c := range changes {
		switch {
		case c.Type == "ERROR":
			return
		case c.Type == "BOOKMARK":
			w.judgeBookmark(c)
		case c.Version == nil || c.Version.Revision == 0 || !w.options.own(c.Version.Key):
		case c.Version.Revision <= w.last:
			w.reportOutOfOrder(c)
		default:
			w.judgeEvent(c)
		}
	}
	w.judgeSilence()
}

// judgeBookmark judges a bookmark (W7, W9).
func (w *watchCheck) judgeBookmark(c history.Arrival) {
	switch proof := instant(c.Time, c.Index, w.stream.Index); {
	case c.Revision == 0:
	case c.Revision < w.start && w.knownBefore(c.Time) < w.start:
		w.broke("W9", proof, "bookmark is too old: %s asked to start at revision %d, which did not exist yet, but got a bookmark at revision %d", w.name, w.start, c.Revision)
	case c.Revision < w.last:
		w.broke("W7", proof, "bookmark is too old: %s got a bookmark at revision %d after it had already reached revision %d", w.name, c.Revision, w.last)
	default:
		w.tested("W7")
		w.advance(c, c.Revision)
		w.bookmark = c.Revision
	}
}

// judgeEvent judges a change that was delivered in order.
func (w *watchCheck) judgeEvent(c history.Arrival) {
	w.tested("W1", "W2", "W3", "W4", "W5")
	w.advance(c, c.Version.Revision)
	e := w.byRevision[c.Version.Revision]
	w.testedIf(e != nil && c.Time-e.seen >= int64(w.options.Slow), "W10")
	switch {
	case e == nil:
		if o := w.objects[c.Version.Key]; o == nil || !o.uncertain(c.Time) { // otherwise it may be a deletion whose answer had no revision
			w.wrongEvent("W4", c, "watch event for a change that no other client saw")
		}
	case e.disputed: // buildLog has reported it
	case !w.scope.contains(e.Key):
		w.wrongEvent("W4", c, "watch event from outside the watched namespace or name %q", w.scope.key)
	case e.certain():
		w.judgeType(c, e)
	}
}

// judgeType judges the type of an event against the state before it (W5). DELETED must show the object as it was before (W4).
func (w *watchCheck) judgeType(c history.Arrival, e *entry) {
	want := "MODIFIED"
	switch before, now := w.scope.matches(e.prev), w.scope.matches(e); {
	case e.prev == nil && (!now || e.object.foreign || e.writer == nil):
		return // the object may have existed before the history began
	case !before && !now:
		w.wrongEvent("W5", c, "unexpected watch event: the object did not match the label selector (group %q) before or after the change", w.scope.group)
		return
	case !before:
		want = "ADDED"
	case !now:
		want = "DELETED"
	}
	if c.Type != want {
		w.wrongEvent("W5", c, "wrong watch event type (expected %s; before the change, %s)", want, describeState(e.prev))
	} else if want == "DELETED" && !e.prev.disputed && differ(e.prev.Digest, c.Version.Digest) {
		w.wrongEvent("W4", c, "wrong object in a DELETED event (expected the content of revision %d)", e.prev.Revision)
	}
}

// advance moves on to the revision of an event or bookmark, and reports the entries on the way that the stream never delivers.
func (w *watchCheck) advance(c history.Arrival, revision uint64) {
	var skipped []*entry
	for ; len(w.pending) > 0 && w.pending[0].Revision <= revision; w.pending = w.pending[1:] {
		if e := w.pending[0]; (e.Revision < revision || c.Type == "BOOKMARK") && w.mustDeliver(e) && w.firstLine(e.Revision) == 0 {
			skipped = append(skipped, e)
		}
	}
	atStart := w.last == w.start && w.bookmark == 0
	w.last = revision
	if len(skipped) == 0 {
		return
	}
	e, others := skipped[0], ""
	if len(skipped) > 1 {
		others = fmt.Sprintf(" and %d more", len(skipped)-1)
	}
	guarantee, how := "W3", "skipped ahead to revision"
	switch {
	case c.Type == "BOOKMARK":
		guarantee, how = "W7", "got a bookmark at revision"
	case atStart:
		guarantee, how = "W6", fmt.Sprintf("requested all changes after revision %d, but first got revision", w.start)
	case c.Time-e.seen >= int64(w.options.Slow):
		guarantee, how = "W10", fmt.Sprintf("was %s behind, and skipped ahead to revision", length(c.Time-e.seen))
	}
	proof := between(min(e.seen, c.Time), c.Time, c.Index, e.line, w.stream.Index).about(e.Key)
	w.broke(guarantee, proof, "missing watch event: %s did not get the event for %s%s. The watch %s %d at %s", w.name, e, others, how, revision, seconds(c.Time))
}

// mustDeliver reports whether the stream must deliver an entry of its scope. If the entry takes the object out of the stream's group, it
// must if the object was in the group before. That is unknown while the outcome of another write is unknown: the object may have been
// deleted in between, and the stream may have reported that deletion.
func (w *watchCheck) mustDeliver(e *entry) bool {
	return w.scope.group == "" || w.scope.matches(e) || w.scope.matches(e.prev) && e.certain()
}

// judgeDeletes judges that the stream delivered those unplaced deletes of its scope that were certainly in its range and its selection.
func (w *watchCheck) judgeDeletes(deletes []*operation) {
	if len(deletes) == 0 || w.last == 0 {
		return
	}
	lastEvent := make(map[string]string) // its type, by uid
	for _, c := range w.stream.Changes {
		if c.Version != nil {
			lastEvent[c.Version.UID] = c.Type
		}
	}
	since, until := w.firstReached(w.start), w.notBeyondUntil(w.last)
	earliest := min(since, w.notBeyondUntil(w.start)) // a delete that was acknowledged before this time precedes the stream's start
	deletes = deletes[search(deletes, func(op *operation) bool { return op.Returned >= earliest }):]
	deletes = deletes[:search(deletes, func(op *operation) bool { return op.Returned >= until })]
	for _, op := range deletes {
		event, final := lastEvent[op.removedUID()], op.object.finalEntries[op.removedUID()]
		if event == "DELETED" {
			continue
		}
		existedAfterStart := since < op.Invoked || final != nil && w.start <= final.Revision
		selected := w.scope.group == "" || w.scope.matches(final) && !op.object.mayBeModified(op.Returned)
		if event != "" || existedAfterStart && selected {
			w.broke("W3", op.proof(w.stream.Index), "missing watch event: %s %s, but %s got no event for that deletion between revisions %d and %d",
				op, op.outcome(), w.name, w.start, w.last)
		}
	}
}

// firstLine returns the history line of the stream's first event with a revision, or 0. A correct stream never needs the index behind it.
func (w *watchCheck) firstLine(revision uint64) int64 {
	if w.lines == nil {
		w.lines = make(map[uint64]int64)
		for _, c := range slices.Backward(w.stream.Changes) {
			if c.Version != nil {
				w.lines[c.Version.Revision] = c.Index
			}
		}
	}
	return w.lines[revision]
}

// reportOutOfOrder reports an event whose revision is not above the last one that the stream reached.
func (w *watchCheck) reportOutOfOrder(c history.Arrival) {
	switch revision := c.Version.Revision; {
	case revision <= w.start && w.knownBefore(c.Time) < w.start:
		w.wrongEvent("W9", c, "watch event is too old (the watch asked only for changes after a future revision, %d)", w.start)
	case w.firstLine(revision) < c.Index:
		w.wrongEvent("W2", c, "duplicate watch event")
	case revision <= w.start:
		w.wrongEvent("W2", c, "watch event is too old (the watch asked for changes after revision %d)", w.start)
	case revision <= w.bookmark:
		w.wrongEvent("W7", c, "late watch event (a bookmark had already confirmed all events up to revision %d)", w.bookmark)
	default:
		w.wrongEvent("W1", c, "watch event out of order (the watch had already reached revision %d)", w.last)
	}
}

// judgeSilence judges a stream that its client closed because no event came: there must have been no event to deliver (D5). It skips a
// stream whose node had a fault meanwhile: the connection may have broken, and the client notices that only by the silence.
func (w *watchCheck) judgeSilence() {
	s := w.stream
	if s.Reason != history.EndedBySilence || w.options.Peer || w.faults.untouchedSince(s.Node, s.Opened, s.Ended) > s.Opened {
		return
	}
	if i := slices.IndexFunc(w.pending, w.mustDeliver); i >= 0 {
		e := w.pending[i]
		if silence := s.Ended - w.faults.stableSince(e.seen, s.Ended); silence > w.options.Recovery.Nanoseconds() {
			w.broke("D5", between(e.seen, s.Ended, s.Index, e.line).about(e.Key),
				"a watch stalled: %s was still waiting for %s after %s, although no fault affected its node, and a majority of the nodes were fault-free", w.name, e, length(silence))
		}
	}
}

// wrongEvent reports an event, and says what is wrong with it.
func (w *watchCheck) wrongEvent(guarantee string, c history.Arrival, format string, values ...any) {
	w.broke(guarantee, instant(c.Time, c.Index, w.stream.Index).about(c.Version.Key),
		"%s: %s got event %s for %s at revision %d", fmt.Sprintf(format, values...), w.name, c.Type, c.Version.Key, c.Version.Revision)
}
