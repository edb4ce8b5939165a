package httpapi

import (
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

// namespaceNames returns the sorted names of all namespaces in state. It seeks from one namespace to the next instead of scanning all objects.
func (s *server) namespaceNames(state *fsm.State) []string {
	names := slices.Clone(namespace.Founding)
	for object := range state.Scan(namespace.Resource, "", "") {
		names = append(names, object.Key.Name)
	}
	for _, resource := range s.resources {
		for after, more := "", true; more; {
			more = false
			for object := range state.Scan(resource, "", after) {
				names = append(names, object.Key.Namespace)
				after, more = object.Key.Namespace+"/\xff", true // "\xff" sorts after every name, so the next Scan skips the rest of this namespace
				break
			}
		}
	}
	slices.Sort(names) // needed because the store sorts by "namespace/name", in which "ns-a/" comes before "ns/"
	return slices.Compact(names)
}

// namespaceObject returns the stored or synthesized Namespace object for a name that namespaceNames returned.
func namespaceObject(state *fsm.State, name string) *fsm.Object {
	if stored := state.Get(namespace.Key(name)); stored != nil {
		return stored
	}
	return decide.Implied(name, state.Revision())
}
