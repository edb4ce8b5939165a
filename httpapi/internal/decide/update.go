package decide

import (
	"cmp"
	"strconv"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/fieldmanager"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
)

// Update decides on next, which a client sent to replace present. It changes next.
func (k *Kind) Update(present *fsm.Object, next object.Object, by By) (Next, error) {
	if uid := string(next.GetUID()); uid != "" && uid != present.UID {
		return Next{}, k.wrongUID(present.Key, uid, present.UID)
	}
	was, err := k.Open(present)
	if err != nil {
		return Next{}, err
	}
	if err := fieldmanager.Fits(next, was); err != nil {
		if given := next.GetResourceVersion(); given != "" && given != was.GetResourceVersion() {
			err = cmp.Or(k.madeFrom(next, present, was), err) // an earlier version may have had more managers, and a client retries a conflict
		}
		return Next{}, err
	}
	warnings := object.DropDuplicateOwners(object.Meta(next), false)
	k.Fields.Update(was, next, by.Manager, by.Now)
	by.whole = true
	decided, err := k.replace(present, was, next, by)
	decided.Warnings = warnings
	return decided, err
}

// UpdateMissing returns an error unless an update with next may create the object, because there is none. Any resourceVersion will do,
// since there is nothing to compare it with. A uid means that the client has read an object that is gone.
func (k *Kind) UpdateMissing(next object.Object) error {
	if uid := string(next.GetUID()); uid != "" {
		return k.wrongUID(k.Key(next.GetNamespace(), next.GetName()), uid, "")
	}
	if k.Existing {
		return k.NotFound(next.GetName())
	}
	return anyVersion(next)
}

func anyVersion(next object.Object) error {
	given := next.GetResourceVersion()
	if given == "" {
		return nil
	}
	_, err := strconv.ParseUint(given, 10, 64)
	return err
}

// replace decides on next as the version after present. was is the decoded present. next already records the owners of its fields.
func (k *Kind) replace(present *fsm.Object, was, next object.Object, by By) (Next, error) {
	if err := k.madeFrom(next, present, was); err != nil {
		return Next{}, err
	}
	k.Prepare(next, was, by.Now)
	if found := k.ValidateUpdate(next, was); len(found) > 0 {
		return Next{}, k.Invalid(present.Key.Name, found)
	}
	if err := k.protectFromUpdate(next, was, by); err != nil {
		return Next{}, err
	}
	if k.Released(next, was, by.Origin) { // the client gets next, under the resourceVersion of present; watches get present
		return Next{Op: fsm.OpDelete, Shown: next}, nil
	}
	if k.Equal(next, was) {
		return Next{}, nil
	}
	return Next{Op: fsm.OpUpdate, Written: next}, k.rewritable(present)
}

// madeFrom returns an error unless next was made from the present version.
func (k *Kind) madeFrom(next object.Object, present *fsm.Object, was object.Object) error {
	given := next.GetResourceVersion()
	version, err := strconv.ParseUint(given, 10, 64)
	switch {
	case given == "" || err == nil && version == 0:
		if !k.Unconditional {
			return k.versionRequired(present.Key.Name)
		}
		next.SetResourceVersion(was.GetResourceVersion())
	case err != nil:
		return err
	case version != present.Revision && !IsImplied(present):
		return k.conflict(present.Key.Name, errModified)
	}
	return nil
}
