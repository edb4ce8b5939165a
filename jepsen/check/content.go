package check

import (
	"strconv"

	"github.com/leasehold/leasehold/jepsen/history"
)

// field is a part of an object that writes set, and that a patch may leave out.
type field string

const (
	groupField       field = "group"
	holderField      field = "holder"
	transitionsField field = "transitions"
)

var fields = []field{groupField, holderField, transitionsField}

// of returns the value of the field in a version.
func (f field) of(v *history.Version) string {
	switch f {
	case groupField:
		return v.Group
	case holderField:
		return v.Holder
	}
	return strconv.Itoa(int(v.Transitions))
}

// sent returns the values of the fields in a write's request.
func (op *operation) sent() *history.Version {
	return &history.Version{Group: op.Request.Group, Holder: op.Request.Holder, Transitions: op.Request.Transitions}
}

// omits reports whether a write is a patch that leaves a field as it was.
func (op *operation) omits(f field) bool {
	if op.F != history.Patch {
		return false
	}
	if f == transitionsField {
		return op.Request.Append != ""
	}
	return f.of(op.sent()) == ""
}
