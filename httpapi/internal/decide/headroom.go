package decide

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/bound"
)

const (
	// MaxObject is the size of the largest stored object, in bytes: the limit of package store, to which a test ties it.
	MaxObject = 3 << 19
	// Headroom is the part of MaxObject that only renewals may use. They add times, a longer holder and further field managers.
	Headroom = 8 << 10
	// smallObject is a size, in bytes, up to which an object is far from all limits.
	smallObject = 4 << 10
)

var errTooLarge = errors.New("object is too large")

// keepRenewable returns an error if command would store an object that leaves no room for its renewals, in the store or in a request body. A
// renewal itself always passes. It may replace command.Object.
func (n *Next) keepRenewable(command *fsm.Command, present *fsm.Object) (err error) {
	size := len(command.Object)
	if size <= smallObject || n.Op == fsm.OpDelete || present != nil && size <= len(present.Data) {
		return nil
	}
	if present != nil && isRenewal(present, command) {
		if size > MaxObject { // as kube-apiserver does when etcd rejects an object as too large
			n.Written.SetManagedFields(nil)
			command.Object, err = n.storedForm(present)
		}
		return err
	}
	if size > MaxObject-Headroom {
		return fmt.Errorf("%w: it has %d bytes, and the limit is %d", errTooLarge, size, MaxObject-Headroom)
	}
	text, err := json.Marshal(n.Written)
	if err != nil {
		return err
	}
	return bound.Resendable(text)
}

// isRenewal reports whether a command adds no more than what a renewal, a takeover or a step of a deletion writes. Unlike Spared, it
// allows a further field manager however many the object has.
func isRenewal(present *fsm.Object, command *fsm.Command) bool {
	if len(command.Object)-len(present.Data) > 2*holderBytes {
		return false
	}
	before, _, readBefore := weigh(command.Key.Resource, present.Data, withoutManagers)
	after, _, readAfter := weigh(command.Key.Resource, command.Object, withoutManagers)
	return readBefore && readAfter && after <= before
}
