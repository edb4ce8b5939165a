// Package keyfilter lets a watch of one object pass over the changes of all others. Without it, each host of a fleet that resumes its
// watch would read the renewals of every other host.
//
// The watch still takes each batch of events from the history, which costs the same for any length. Its position, expiry and bookmarks
// therefore do not depend on this package.
package keyfilter

import "github.com/leasehold/leasehold/fsm"

const (
	// minBatch is the number of events below which comparing their names is cheaper than looking up the object.
	minBatch = 8
	// maxVersions bounds the time and memory of one lookup.
	maxVersions = 1024
)

// Node is the source of a watch's events.
type Node interface {
	State() *fsm.State
	History() *fsm.History
}

// Filter finds the events of one object for one watch. The zero Filter skips nothing.
type Filter struct {
	node Node
	key  fsm.Key

	// Of the revisions from+1 to to that the watch has not passed, exactly those in own changed the object.
	from, to uint64
	own      []uint64 // newest first
}

// New returns the filter for a key. An empty namespace matches all namespaces, and an empty name all objects.
func New(node Node, key fsm.Key) Filter { return Filter{node: node, key: key} }

// Skip returns how many leading events certainly do not concern the key, and how many of those it had to read. events is a non-empty
// part of a result of History.After, and does not begin before that of an earlier call.
func (f *Filter) Skip(events []fsm.Event) (skipped, read int) {
	if f.key.Name == "" {
		return 0, 0
	}
	first := events[0].Revision
	if first > f.to {
		f.own = nil
		if len(events) >= minBatch && f.key.Namespace != "" {
			f.lookUp(first - 1)
		}
	}
	if first <= f.from || first > f.to {
		for read < len(events) && events[read].Object.Key.Name != f.key.Name {
			read++
		}
		return read, read
	}
	next := f.to + 1
	for ; len(f.own) > 0; f.own = f.own[:len(f.own)-1] {
		if revision := f.own[len(f.own)-1]; revision >= first {
			next = revision
			break
		}
	}
	return int(min(next-first, uint64(len(events)))), 0
}

// lookUp follows the object's versions back from the present state towards the revision after. It cannot get past the object's creation:
// nothing points to the deletion of an earlier object with that key.
func (f *Filter) lookUp(after uint64) {
	state, history := f.node.State(), f.node.History()
	f.from, f.to = state.Revision(), state.Revision()
	// A migration replaces objects without events, and empties the history. This check must follow the read of the state.
	if after < history.Oldest() {
		return
	}
	for version := state.Get(f.key); version != nil && version.Revision <= f.from && len(f.own) < maxVersions; {
		if version.Revision <= after {
			f.from = after
			return
		}
		events, _, _ := history.After(version.Revision-1, 1)
		if len(events) == 0 || events[0].Object.Key != f.key { // expired meanwhile, or a revision of another store
			return
		}
		f.own, f.from = append(f.own, version.Revision), version.Revision-1
		version = events[0].Previous
	}
}
