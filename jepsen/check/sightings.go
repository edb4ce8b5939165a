package check

import (
	"fmt"

	"github.com/leasehold/leasehold/jepsen/history"
)

// sighting is what an answer, or the initial events of a watch, showed of one object.
type sighting struct {
	op     *operation      // whose answer it is, or nil
	stream *history.Stream // whose initial events it is, or nil
	// current means that the state was the current one at some time between from and to. Otherwise it may have been replaced before from.
	current  bool
	from, to int64
	// revision is that of a list or of initial events, or the least one that a get asked for. It is 0 for other answers.
	revision uint64
	version  *history.Version // nil for a refusal, or if a list or the initial events lacked the object
	group    string           // that a list or watch selected
}

// holds reports whether a position explains the sighting.
func (s *sighting) holds(p position) bool {
	switch {
	case s.version != nil:
		return p.isAt(s.version.Revision)
	case !s.ofScope():
		return claim(s.op)(p.state())
	}
	return !p.exists() || s.group != "" && (p.since != unchanged || p.last.Group != s.group)
}

// ofScope reports whether the sighting is part of the state of a whole scope at its revision.
func (s *sighting) ofScope() bool { return s.stream != nil || s.op.F == history.List }

func (s *sighting) String() string {
	shown := "without the object"
	if s.version != nil {
		shown = fmt.Sprintf("with the object at revision %d", s.version.Revision)
	}
	switch {
	case s.stream != nil:
		return fmt.Sprintf("%s got the initial state at revision %d %s", describeWatch(s.stream), s.revision, shown)
	case s.ofScope():
		return fmt.Sprintf("%s returned a list at revision %d %s", s.op, s.revision, shown)
	case s.version != nil:
		return fmt.Sprintf("%s returned revision %d at %s", s.op, s.version.Revision, seconds(s.op.Returned))
	}
	return s.op.String() + " " + s.op.outcome()
}

// sightingOf returns what the answer to a get, a write without a change or a refused write showed of its object, or nil.
func sightingOf(op *operation) *sighting {
	v := op.Version()
	read := v != nil && v.Revision > 0 && (op.F == history.Get || op.Request.Same)
	if op.entry != nil || op.F == history.List || !read && claim(op) == nil {
		return nil
	}
	s := &sighting{op: op, current: true, from: op.Invoked, to: op.Returned, version: v}
	if op.F == history.Get && op.Request.Revision != "" {
		s.current, s.revision = false, op.Request.RevisionNumber()
	}
	return s
}

// snapshot is the state of a range of keys at one revision, as a page of a list or the initial events of a watch showed it.
type snapshot struct {
	sighting           // without a version
	key         string // of its scope
	after, upTo string // the range excludes after and includes upTo; "" is no bound
	items       []history.Version
}

// snapshotSightings returns what all lists and initial events showed of some objects.
func (l *log) snapshotSightings(objects []*object) map[*object][]*sighting {
	if len(objects) == 0 {
		return nil
	}
	objectsIn := make(map[string][]*object)
	for _, o := range objects {
		for _, in := range []string{"", namespaceOf(o.key), o.key} {
			objectsIn[in] = append(objectsIn[in], o)
		}
	}
	sightings := make(map[*object][]*sighting)
	for _, snap := range append(l.listSnapshots(), l.watchSnapshots()...) {
		if len(objectsIn[snap.key]) == 0 {
			continue
		}
		shown := make(map[string]*history.Version, len(snap.items))
		for i := range snap.items {
			shown[snap.items[i].Key] = &snap.items[i]
		}
		for _, o := range objectsIn[snap.key] {
			s := snap.sighting
			s.version = shown[o.key]
			inRange := snap.after < o.key && (snap.upTo == "" || o.key <= snap.upTo)
			if inRange && (s.version == nil || s.version.Revision > 0) {
				sightings[o] = append(sightings[o], &s)
			}
		}
	}
	return sightings
}

// listSnapshots returns the pages of all lists. A further page shows the state at the time of the first one.
func (l *log) listSnapshots() (all []*snapshot) {
	previous := make(map[string]*snapshot) // by listing
	for _, op := range l.ops {
		if !op.Listed() || op.Answer.Revision == 0 {
			continue
		}
		in, items := op.Request, op.Answer.Items
		snap := &snapshot{
			sighting: sighting{op: op, current: in.Revision == "", from: op.Invoked, to: op.Returned, revision: op.Answer.Revision, group: in.Group},
			key:      in.Key, items: items,
		}
		if in.Page > 0 {
			before := previous[in.Listing]
			if before == nil || before.op.Request.Page != in.Page-1 || before.revision != snap.revision {
				continue
			}
			snap.current, snap.from, snap.to, snap.after = before.current, before.from, before.to, before.upTo
		}
		if op.Answer.More && len(items) == 0 {
			continue // it is unknown where the page ends
		}
		if op.Answer.More {
			snap.upTo, previous[in.Listing] = items[len(items)-1].Key, snap
		}
		all = append(all, snap)
	}
	return all
}

// watchSnapshots returns the initial events of the watches that delivered all of theirs.
func (l *log) watchSnapshots() (all []*snapshot) {
	for i := range l.h.Streams {
		s := &l.h.Streams[i]
		n, revision, ok := initialState(s)
		if !ok || revision == 0 {
			continue
		}
		current := s.Request.Initial && s.Request.Revision == ""
		snap := &snapshot{
			sighting: sighting{stream: s, current: current, from: s.Invoked, to: s.Changes[n].Time, revision: revision, group: s.Request.Group},
			key:      s.Request.Key,
		}
		for _, c := range s.Changes[:n] {
			if c.Version != nil {
				snap.items = append(snap.items, *c.Version)
			}
		}
		all = append(all, snap)
	}
	return all
}
