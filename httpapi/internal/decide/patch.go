package decide

import (
	"fmt"

	"k8s.io/apimachinery/pkg/types"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/fieldmanager"
	"github.com/leasehold/leasehold/httpapi/internal/patch"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
	"github.com/leasehold/leasehold/httpapi/media"
)

// Change is the body of a patch.
type Change struct {
	Type       types.PatchType
	Body       []byte
	Validation string // the option fieldValidation
}

// Patch decides on what a patch makes of present. A patch without a resourceVersion applies to any version.
func (k *Kind) Patch(present *fsm.Object, change *Change, by By) (Next, error) {
	was, err := k.Open(present)
	if err != nil {
		return Next{}, err
	}
	next, warnings, err := patch.Apply(k.Kind, change.Type, was, change.Body, change.Validation)
	if err != nil {
		return Next{}, err
	}
	if err := fieldmanager.Fits(next, was); err != nil {
		return Next{}, err
	}
	k.SetDefaults(next)
	if err := k.Placed(next, present.Key); err != nil {
		return Next{Warnings: warnings}, err
	}
	warnings = append(warnings, object.DropDuplicateOwners(object.Meta(next), true)...)
	k.Fields.Update(was, next, by.Manager, by.Now)
	decided, err := k.replace(present, was, next, by)
	decided.Warnings = warnings
	return decided, err
}

// Configuration is the body of an apply.
type Configuration struct {
	Body       []byte
	Encoding   media.Encoding // the decoder of YAML reads JSON too
	Validation string         // the option fieldValidation
	Force      bool           // take over fields that other managers own
}

// Apply decides on what a configuration makes of present, the object under key, by the ownership of fields. If present is nil, the
// decision is a new object, which needs Complete.
func (k *Kind) Apply(present *fsm.Object, key fsm.Key, sent *Configuration, by By) (Next, error) {
	var was object.Object
	if present != nil {
		var err error
		if was, err = k.Open(present); err != nil {
			return Next{}, err
		}
	}
	untracked := was != nil && len(was.GetManagedFields()) == 0
	next, warnings, err := k.Fields.Apply(was, sent.Body, sent.Encoding, by.Manager, sent.Force, sent.Validation, by.Now)
	if err != nil {
		return Next{}, err
	}
	if err := fieldmanager.AppliedFits(next, was); err != nil {
		return Next{}, err
	}
	decided := Next{Op: fsm.OpCreate, Written: next}
	warnings = append(warnings, object.DropDuplicateOwners(object.Meta(next), true)...)
	if err = k.Placed(next, key); err == nil {
		if present != nil {
			decided, err = k.replace(present, was, next, by)
			decided.applied, decided.firstApply = true, untracked
		} else {
			err = k.applyMissing(next)
		}
	}
	decided.Warnings = warnings
	return decided, err
}

// applyMissing returns an error unless an apply may create next.
func (k *Kind) applyMissing(next object.Object) error {
	if k.Subresource != "" {
		return k.NotFound(next.GetName())
	}
	if uid := next.GetUID(); uid != "" {
		return k.conflict(next.GetName(), fmt.Errorf(
			"uid mismatch: the provided object specified uid %s, and no existing object was found", uid))
	}
	if err := anyVersion(next); err != nil {
		return err
	}
	object.WipeSystemFields(object.Meta(next))
	return nil
}
