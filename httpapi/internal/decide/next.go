package decide

import (
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
)

// Next is a decision about one object. Beside an error, only Warnings count.
type Next struct {
	// Op is OpCreate, OpUpdate or OpDelete, or 0 if nothing is to be written.
	Op fsm.Op
	// Written is the version to store. For OpDelete it is the last state that watches get, or nil for the present version.
	Written object.Object

	// Shown is the object that the client gets. If it is nil, the client gets the written version, or else the present one.
	Shown object.Object
	// Gone means that the object is deleted at once, so that there is nothing to show.
	Gone bool
	// Begun means that the object is only marked as deleted, and that the client asked for a cascade.
	Begun bool

	// Warnings are for the client.
	Warnings []string

	applied    bool // the write is an apply to a stored object
	firstApply bool // and that object has no field managers
}

// By tells who writes, and when.
type By struct {
	Manager string // owner of the fields that the write sets
	Now     time.Time
	Origin  Origin
	// Controller means that the server or a Kubernetes controller writes. No holder is protected from it.
	Controller bool

	whole bool // the write is an update, not a patch
}
