package fsm

import (
	"iter"
	"unsafe"
)

// FirstRevision is the revision of a new, empty cluster. No lower revision exists.
const FirstRevision = 1000

// State contains all stored objects as of one revision. It is immutable, so callers may keep it indefinitely.
type State struct {
	revision uint64
	root     *node // nil when nothing is stored
}

// Revision returns the revision of the last change in this state.
func (s *State) Revision() uint64 { return s.revision }

// Len returns how many objects of all resources are stored.
func (s *State) Len() int {
	if s.root == nil {
		return 0
	}
	return s.root.count
}

// Get returns the object under key, or nil.
func (s *State) Get(key Key) *Object {
	var buffer [128]byte
	id := key.appendID(buffer[:0])
	return s.root.find(unsafe.String(unsafe.SliceData(id), len(id))) // avoids an allocation; safe because find does not keep the string
}

// All yields all objects of all resources in order.
func (s *State) All() iter.Seq[*Object] {
	return func(yield func(*Object) bool) { s.root.each(yield) }
}

// Scan yields the objects of a resource in key order. An empty namespace means all namespaces. If after is not empty, it is a key in the
// form namespace/name, and Scan yields only the objects that sort after it.
func (s *State) Scan(resource, namespace, after string) iter.Seq[*Object] {
	from, to := idRange(resource, namespace, after)
	return func(yield func(*Object) bool) {
		s.root.scan(from, to, yield)
	}
}

// Count returns how many objects Scan with the same arguments would yield, without visiting them all.
func (s *State) Count(resource, namespace, after string) int {
	from, to := idRange(resource, namespace, after)
	return max(0, s.root.rank(to)-s.root.rank(from))
}

// Between yields, in order, the objects of a resource whose namespace/name is in the range [from, to). It also returns their number, which
// it computes without visiting them. If to is "", the range has no upper bound.
func (s *State) Between(resource, from, to string) (objects iter.Seq[*Object], count int) {
	first, end := idRange(resource, "", "")
	if to != "" {
		end = first + to
	}
	first += from
	return func(yield func(*Object) bool) { s.root.scan(first, end, yield) }, max(0, s.root.rank(end)-s.root.rank(first))
}

// idRange returns the half-open range [from, to) of the tree ids that Scan visits for the same arguments.
func idRange(resource, namespace, after string) (from, to string) {
	if namespace == "" {
		from, to = resource+"\x00", resource+"\x01"
	} else {
		from, to = resource+"\x00"+namespace+"/", resource+"\x00"+namespace+"0" // '0' is the byte after '/', so this covers all of "namespace/"
	}
	if after != "" {
		from = max(from, resource+"\x00"+after+"\x00") // the final \x00 makes the range start just past the key `after`
	}
	return from, to
}
