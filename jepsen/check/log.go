package check

import (
	"cmp"
	"maps"
	"slices"
	"sort"
	"sync"

	"github.com/leasehold/leasehold/jepsen/history"
)

// log holds all known changes of the store by revision. buildLog makes it, and all checkers share it.
type log struct {
	h       *history.History
	options Options
	faults  faults

	ops     []*operation          // by the time of the call
	writers map[string]*operation // by the ID of the write
	objects map[string]*object    // by key

	entries    []*entry // by revision
	byRevision map[uint64]*entry
	entriesIn  map[string][]*entry  // by the key of a scope, sorted by revision
	objectsIn  map[string][]*object // by the key of a scope, sorted by key
	newest     []*entry             // the entries that were the newest known when they were first seen, sorted by revision and so by time
	covered    []span               // revisions of which watches of everything delivered all changes

	currentFound sync.Once // runs findCurrent, which only a history with gaps in its watches needs

	// notBeyond and reached are sorted by revision and by time. findMilestones fills them when they are first needed.
	notBeyond, reached []milestone
	milestonesFound    sync.Once

	undecided int   // number of writes whose outcome or revision is unknown
	lastWrite int64 // when the last write was settled
}

// operation is an operation of the history with its place in the log.
type operation struct {
	*history.Operation
	object *object // the object that it names, or nil
	entry  *entry  // the change that it made, or nil
}

// object is all that is known about one key.
type object struct {
	key     string
	entries []*entry     // by revision
	ops     []*operation // that name it, by the time of the call
	deletes []*operation // that may have marked it for deletion
	written bool         // operations of the history write it
	elected bool         // it is a lease that electors hold
	foreign bool         // it has writers, such as electors, whose writes are not in the history
	// unplaced are the writes whose outcome or revision is unknown, by the time of the call. The object is uncertain from the first on.
	unplaced      []*operation
	effects       map[effect]*operation // the first unplaced write that can have each effect
	firstModifier *operation            // the first unplaced write that is not a delete, or nil
	// finalEntries has the last entry of each uid.
	finalEntries map[string]*entry
}

// source is a set of ways in which an entry became known.
type source uint8

const (
	byAck   source = 1 << iota // its writer got an answer
	byRead                     // a get returned it
	byList                     // a list contained it
	byWatch                    // a watch delivered it
)

// entry is one accepted change of the store. A nil entry stands for the state of an object before its first change.
type entry struct {
	*history.Version
	object       *object
	writer       *operation // nil if it is unknown
	author       *operation // if it may be the mark of a version that no client saw: the write whose content it has
	prev, next   *entry     // of the same object
	seen         int64      // time of the first answer or event that showed it
	line         int64      // history line of that call or event
	currentUntil uint64     // the greatest revision of the store at which the object certainly was still at this version
	by           source
	deleted      bool // the entry is a deletion
	mark         bool // the entry is the mark that a delete puts on an object with finalizers
	disputed     bool // two clients saw different things in this revision
}

// exists reports whether the object exists after an entry.
func (e *entry) exists() bool { return e != nil && !e.deleted }

// keepsUID reports whether an entry has the uid of the version before it, so that the object was not deleted in between.
func (e *entry) keepsUID() bool { return e.prev.exists() && e.UID != "" && e.UID == e.prev.UID }

// hasRevision reports whether one of the object's entries has a revision.
func (o *object) hasRevision(revision uint64) bool {
	e := o.at(revision)
	return e != nil && e.Revision == revision
}

// at returns the object's last entry up to a revision, or nil.
func (o *object) at(revision uint64) *entry {
	return lastBefore(o.entries, func(e *entry) bool { return e.Revision > revision })
}

// knownBefore returns the greatest revision that any client had seen before a time.
func (l *log) knownBefore(t int64) uint64 {
	if e := lastBefore(l.newest, func(e *entry) bool { return e.seen >= t }); e != nil {
		return e.Revision
	}
	return 0
}

// index sorts the entries, and links them by object, scope and time. It must be called when all observations have been added.
func (l *log) index() {
	slices.SortFunc(l.entries, compareRevisions)
	for _, e := range l.entries {
		if earlier := e.object.entries; len(earlier) > 0 {
			e.prev = earlier[len(earlier)-1]
			e.prev.next = e
		}
		e.object.entries = append(e.object.entries, e)
		if e.UID != "" {
			e.object.finalEntries[e.UID] = e
		}
		l.entriesIn[namespaceOf(e.Key)] = append(l.entriesIn[namespaceOf(e.Key)], e)
	}
	l.entriesIn[""] = l.entries
	for _, key := range slices.Sorted(maps.Keys(l.objects)) {
		l.entriesIn[key] = l.objects[key].entries
		for _, in := range []string{"", namespaceOf(key), key} {
			l.objectsIn[in] = append(l.objectsIn[in], l.objects[key])
		}
	}
	for _, e := range slices.Backward(l.entries) {
		if n := len(l.newest); n == 0 || e.seen < l.newest[n-1].seen {
			l.newest = append(l.newest, e)
		}
	}
	slices.Reverse(l.newest)
}

func compareRevisions(a, b *entry) int { return cmp.Compare(a.Revision, b.Revision) }

// after returns those of sorted entries that come after a revision.
func after(entries []*entry, revision uint64) []*entry {
	return entries[search(entries, func(e *entry) bool { return e.Revision > revision }):]
}

// search returns the index of the first element of a sorted slice that is beyond a bound, or the slice's length.
func search[T any](sorted []T, beyond func(T) bool) int {
	return sort.Search(len(sorted), func(i int) bool { return beyond(sorted[i]) })
}

// lastBefore returns the last element of a sorted slice that is not beyond a bound, or the zero value.
func lastBefore[T any](sorted []T, beyond func(T) bool) (last T) {
	if i := search(sorted, beyond); i > 0 {
		last = sorted[i-1]
	}
	return last
}
