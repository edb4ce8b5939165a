package decide

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/bound"
	"github.com/leasehold/leasehold/httpapi/kinds/event"
	"github.com/leasehold/leasehold/httpapi/kinds/namespace"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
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

// keepRenewable returns the error of checkRoom, unless it can make room by dropping field managers. It then replaces command.Object.
//
// An apply never drops a manager that was stored, because its clients rely on ownership. A renewal by an update or another patch drops all.
// kube-apiserver makes the same distinction when etcd rejects an object as too large.
func (n *Next) keepRenewable(command *fsm.Command, present *fsm.Object) error {
	err := n.checkRoom(command, present)
	switch {
	case err == nil:
		return nil
	case n.firstApply:
		n.Written.SetManagedFields(slices.DeleteFunc(n.Written.GetManagedFields(), isBeforeFirstApply))
	case !n.applied && n.isRenewal(command, present):
		n.Written.SetManagedFields(nil)
	default:
		return err
	}
	if command.Object, err = n.storedForm(present); err != nil {
		return err
	}
	return n.checkRoom(command, present)
}

// isBeforeFirstApply reports whether an entry is the one to which an apply assigns all fields of an object without managers.
func isBeforeFirstApply(entry metav1.ManagedFieldsEntry) bool {
	return entry.Manager == "before-first-apply" && entry.Operation == metav1.ManagedFieldsOperationUpdate
}

// checkRoom returns an error if command would store an object that leaves no room for its renewals, in the store or in a request body. A
// renewal may use that room, and an object that already lacks it may still be changed if it does not grow.
func (n *Next) checkRoom(command *fsm.Command, present *fsm.Object) error {
	size := len(command.Object)
	if size <= smallObject || n.Op == fsm.OpDelete {
		return nil
	}
	if n.isRenewal(command, present) {
		return sizeFits(size, MaxObject)
	}
	if present == nil || size > len(present.Data) {
		if err := sizeFits(size, MaxObject-Headroom); err != nil {
			return err
		}
	}
	text, err := json.Marshal(n.Written)
	if err != nil {
		return err
	}
	if err := bound.Resendable(text); err != nil && !n.wasAlreadyTooLong(present) {
		return err
	}
	return nil
}

func sizeFits(size, limit int) error {
	if size > limit {
		return fmt.Errorf("%w: it has %d bytes, and the limit is %d", errTooLarge, size, limit)
	}
	return nil
}

// isRenewal reports whether a command changes only what a renewal, a takeover or a step of a deletion writes. Unlike Spared, it allows a
// further field manager however many the object has. It also compares content and not only sizes: JSON needs one byte for n, but six for <.
func (n *Next) isRenewal(command *fsm.Command, present *fsm.Object) bool {
	if present == nil || len(command.Object)-len(present.Data) > 2*holderBytes {
		return false
	}
	before, readBefore := split(command.Key.Resource, present.Data)
	after, readAfter := split(command.Key.Resource, command.Object)
	if !readBefore || !readAfter {
		return false
	}
	if command.Key.Resource == namespace.Resource && n.Written.GetDeletionTimestamp() != nil { // its conditions report the deletion
		after.rest.(*corev1.Namespace).Status = before.rest.(*corev1.Namespace).Status
	}
	return sameEncoding(before.rest, after.rest) && (after.holderSize <= holderBytes || sameEncoding(&before.holder, &after.holder))
}

func sameEncoding(a, b object.Object) bool {
	first, errFirst := a.Marshal()
	second, errSecond := b.Marshal()
	return errFirst == nil && errSecond == nil && bytes.Equal(first, second)
}

// wasAlreadyTooLong reports whether the JSON of present already fails bound.Resendable, and is at least as long as that of n.Written.
func (n *Next) wasAlreadyTooLong(present *fsm.Object) bool {
	if present == nil {
		return false
	}
	current, ok := decodeStored(present.Key.Resource, present.Data)
	if !ok {
		return false
	}
	current.SetResourceVersion(n.Written.GetResourceVersion())
	*object.Type(current) = *object.Type(n.Written)
	before, errBefore := json.Marshal(current)
	after, errAfter := json.Marshal(event.Stored(n.Written))
	return errBefore == nil && errAfter == nil && len(after) <= len(before) && bound.Resendable(before) != nil
}
