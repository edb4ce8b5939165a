package decide

import (
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/kinds/namespace"
	"github.com/leasehold/leasehold/httpapi/media"
)

// Implied returns an implied namespace as an object of the store. revision is that of the state or the event in which it was seen.
func Implied(name string, revision uint64) *fsm.Object {
	n := namespace.Implied(name)
	data, err := n.Marshal()
	if err != nil {
		panic(err) // a few strings always have a protobuf form
	}
	return &fsm.Object{Key: namespace.Key(name), UID: string(n.UID), Revision: revision, Data: data}
}

// IsImplied tells whether an object was made by Implied. Stored objects have the revision that created them.
func IsImplied(o *fsm.Object) bool { return o.Created == 0 && o.Key.Resource == namespace.Resource }

// Terminating tells whether a namespace is being deleted.
func Terminating(state *fsm.State, name string) bool {
	made := state.Get(namespace.Key(name))
	return made != nil && media.Stored{Data: made.Data}.Deleted()
}
