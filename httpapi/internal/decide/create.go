package decide

import (
	"time"

	"github.com/google/uuid"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/fieldmanager"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
)

// Create turns a sent object into the first version of a stored one, or returns an error if it is invalid. It changes next.
func (k *Kind) Create(next object.Object, by By) (Next, error) {
	if err := fieldmanager.Fits(next, nil); err != nil {
		return Next{}, err
	}
	warnings := object.DropDuplicateOwners(object.Meta(next), false)
	object.WipeSystemFields(object.Meta(next))
	k.Fields.Update(nil, next, by.Manager, by.Now)
	return Next{Op: fsm.OpCreate, Written: next, Warnings: warnings}, k.Complete(next, by.Now)
}

// Complete fills in the fields of a first version that only the server sets, with a random uid, and validates it.
func (k *Kind) Complete(next object.Object, now time.Time) error {
	if !k.Global && len(validation.IsDNS1123Label(next.GetNamespace())) > 0 {
		return noSuchNamespace(next.GetNamespace())
	}
	object.PrepareCreate(object.Meta(next), now, types.UID(uuid.NewString()))
	if k.PrepareCreate != nil {
		k.PrepareCreate(next)
	}
	if found := k.ValidateCreate(next); len(found) > 0 {
		return k.Invalid(next.GetName(), found)
	}
	return nil
}
