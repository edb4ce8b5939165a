package check

import (
	"slices"

	"github.com/leasehold/leasehold/jepsen/history"
)

// A watch may begin with the state of a revision, one ADDED event for each object, and continue with the changes after it (W8). With
// sendInitialEvents, a bookmark ends the state and gives its revision. Without it, the revision is derived from the events that follow.

// judgeStart sets w.start and judges the initial events. It returns the events after them, or false if those cannot be judged.
func (w *watchCheck) judgeStart() ([]history.Arrival, bool) {
	changes, asked := w.stream.Changes, w.stream.Request.RevisionNumber()
	if asked > 0 && !w.stream.Request.Initial {
		w.start = asked
		resumed := len(changes) > 0 && changes[0].Type != "ERROR"
		w.testedIf(resumed, "W6")
		w.testedIf(resumed && w.knownBefore(w.stream.Invoked) < asked, "W9")
		return changes, true
	}
	n, start, ok := initialState(w.stream)
	if !ok {
		return nil, false
	}
	w.start = start
	rest := changes[n:]
	if w.stream.Request.Initial {
		rest = rest[1:] // after the bookmark
	}
	return rest, w.judgeInitial(changes[:n])
}

// initialState returns how many events of a stream show its initial state, and the revision of that state. It returns false if the stream
// has no initial events, or if it is unknown which revision they show or whether they are complete.
func initialState(s *history.Stream) (n int, revision uint64, ok bool) {
	if n := initialEnd(s); n >= 0 {
		return n, s.Changes[n].Revision, true
	}
	if s.Request.Initial || s.Request.RevisionNumber() > 0 {
		return 0, 0, false
	}
	n, revision = impliedStart(s.Changes)
	return n, revision, n < len(s.Changes) && s.Changes[n].Type != "ERROR"
}

// initialEnd returns the index of the bookmark that ends the events of sendInitialEvents, or -1.
func initialEnd(s *history.Stream) int {
	return slices.IndexFunc(s.Changes, func(c history.Arrival) bool { return c.InitialEnd && s.Request.Initial })
}

// impliedStart returns how many events show the initial state of a stream that asked for no revision, and the revision of that state: the
// one before the first change. These events are ADDED, of different objects, and older than the first change.
func impliedStart(changes []history.Arrival) (n int, revision uint64) {
	added := make(map[string]bool)
	for ; n < len(changes) && changes[n].Type == "ADDED" && changes[n].Version != nil && !added[changes[n].Version.Key]; n++ {
		added[changes[n].Version.Key] = true
		revision = max(revision, changes[n].Version.Revision)
	}
	if i := slices.IndexFunc(changes[n:], func(c history.Arrival) bool { return c.Version != nil }); i >= 0 {
		if next := changes[n+i].Version.Revision; n > 0 && next <= revision { // the last ADDED events are changes
			n = slices.IndexFunc(changes[:n], func(c history.Arrival) bool { return c.Version.Revision >= next })
		}
	}
	for _, c := range changes[n:] {
		if c.Version != nil && c.Version.Revision > 0 {
			return n, c.Version.Revision - 1
		}
		if c.Type == "BOOKMARK" && c.Revision > 0 {
			return n, c.Revision
		}
	}
	return n, revision
}

// judgeInitial judges that the initial events of a stream are the state at its start, and reports whether they are.
func (w *watchCheck) judgeInitial(changes []history.Arrival) bool {
	w.tested("W8")
	s := w.stream
	proof := between(s.Invoked, s.Opened, s.Index)
	if asked := s.Request.RevisionNumber(); w.start < asked {
		w.broke("W8", proof, "stale initial events: %s requested revision %d or newer, but got the state at revision %d", w.name, asked, w.start)
		return false
	}
	if known := w.knownBefore(s.Invoked); s.Request.Initial && s.Request.Revision == "" && known > w.start {
		w.broke("W8", proof.about(w.byRevision[known].Key), "stale initial events: %s got the state at revision %d, but clients had seen the newer revision %d before the watch was requested (at %s)", w.name, w.start, known, seconds(s.Invoked))
		return false
	}
	shown := make(map[string]bool)
	for _, c := range changes {
		if c.Type == "BOOKMARK" || c.Version == nil || !w.options.own(c.Version.Key) {
			continue
		}
		key, e := c.Version.Key, w.byRevision[c.Version.Revision]
		if c.Type != "ADDED" || shown[key] {
			w.wrongEvent("W8", c, "wrong initial event (each object must get exactly one, of type ADDED)")
			return false
		}
		if !w.scope.matches(e) || !w.scope.contains(key) || e.Key != key || e.object.at(w.start) != e {
			w.wrongEvent("W8", c, "wrong initial event (it does not match the state at revision %d)", w.start)
			return false
		}
		shown[key] = true
	}
	e := w.firstMissing(w.scope, w.start, s.Opened, shown)
	if e != nil {
		w.broke("W8", proof.and(e).about(e.Key), "missing initial event: %s got the initial state at revision %d, but it did not include %s. That object had existed since %s", w.name, w.start, e.Key, e)
	}
	return e == nil
}
