package fsm

import "sync/atomic"

// Object is one immutable version of a stored object.
type Object struct {
	Key      Key
	UID      string
	Revision uint64 // the revision that wrote this version
	Created  uint64 // the revision that created the object with this UID
	Data     []byte // the bytes of Command.Object; must not be modified

	rendering atomic.Pointer[any]
}

// Rendering caches a value that httpapi derives from this version of the object. It returns the cached value, or calls render to create it. Concurrent
// callers may each call render, but all get the same value. The machine itself never uses the value.
func (o *Object) Rendering(render func() any) any {
	if cached := o.rendering.Load(); cached != nil {
		return *cached
	}
	rendered := render()
	if o.rendering.CompareAndSwap(nil, &rendered) {
		return rendered
	}
	return *o.rendering.Load()
}
