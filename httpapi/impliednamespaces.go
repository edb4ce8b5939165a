package httpapi

import (
	"iter"
	"slices"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/decide"
	"github.com/leasehold/leasehold/httpapi/kinds/namespace"
)

// A namespace exists if its Namespace object is stored, if it contains an object, or if it is built in, like "default". A namespace
// without a stored Namespace object is implicit. Updating or patching an implicit namespace stores its Namespace object.

// lookup returns the object with the given key, or nil. For an implicit namespace it synthesizes the Namespace object.
func (s *server) lookup(state *fsm.State, key fsm.Key) *fsm.Object {
	object := state.Get(key)
	if object != nil || key.Resource != namespace.Resource {
		return object
	}
	hasObjects := func(resource string) bool { return state.Count(resource, key.Name, "") > 0 }
	if namespace.IsFounding(key.Name) || slices.ContainsFunc(s.resources, hasObjects) {
		return decide.Implied(key.Name, state.Revision())
	}
	return nil
}

// namespaceNames yields the names of the namespaces in state that sort after the name in after, in order. Each name costs a few lookups, however
// many objects and other namespaces there are.
func (s *server) namespaceNames(state *fsm.State, after string) iter.Seq[string] {
	// Each source returns its first name after the given one, or "".
	sources := []func(after string) string{nextFoundingNamespace}
	for _, resource := range append([]string{namespace.Resource}, s.resources...) {
		sources = append(sources, func(after string) string { return nextNamespaceWith(state, resource, after) })
	}
	return func(yield func(string) bool) {
		heads := make([]string, len(sources)) // the next name of each source
		for i, next := range sources {
			heads[i] = next(after)
		}
		for {
			name := ""
			for _, head := range heads {
				if head != "" && (name == "" || head < name) {
					name = head
				}
			}
			if name == "" || !yield(name) {
				return
			}
			for i, next := range sources {
				if heads[i] == name {
					heads[i] = next(name)
				}
			}
		}
	}
}

func nextFoundingNamespace(after string) string {
	for _, name := range namespace.Founding {
		if name > after {
			return name
		}
	}
	return ""
}

// nextNamespaceWith returns the first name after the given one of a namespace that has an object of resource, or "".
//
// The store sorts by "namespace/name", so "ns-a/" comes before "ns/", whereas "ns" comes before "ns-a". The two orders differ only in that
// way: for a name and its extension by a byte below '/'.
func nextNamespaceWith(state *fsm.State, resource, after string) string {
	found, ok := firstNamespacePast(state, resource, after)
	for ok && found <= after {
		found, ok = firstNamespacePast(state, resource, pastNamespace(found))
	}
	for i := range len(found) {
		if shorter := found[:i]; found[i] < '/' && shorter > after && state.Count(resource, shorter, "") > 0 {
			return shorter
		}
	}
	return found
}

// firstNamespacePast returns the namespace of the first object past a key, if there is one.
func firstNamespacePast(state *fsm.State, resource, key string) (name string, ok bool) {
	for object := range state.Scan(resource, "", key) {
		return object.Key.Namespace, true
	}
	return "", false
}

// namespaceObject returns the stored or synthesized Namespace object for a name that namespaceNames yielded.
func namespaceObject(state *fsm.State, name string) *fsm.Object {
	if stored := state.Get(namespace.Key(name)); stored != nil {
		return stored
	}
	return decide.Implied(name, state.Revision())
}
