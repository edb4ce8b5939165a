package decide

import (
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/storedas"
	"github.com/leasehold/leasehold/httpapi/kinds/event"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
)

// Command returns the command that carries out the decision. present is the object under key that the decision was made from, or nil. The
// log accepts the command only while present is the stored version.
func (n *Next) Command(key fsm.Key, present *fsm.Object) (command fsm.Command, err error) {
	command = fsm.Command{Op: n.Op, Key: key}
	switch {
	case present == nil:
		command.UID = string(n.Written.GetUID())
	case IsImplied(present):
		command.Op, command.UID = fsm.OpCreate, present.UID // the first write creates the stored object
	default:
		command.UID, command.Expect = present.UID, fsm.Expect{Revision: present.Revision, UID: present.UID}
	}
	if n.Written == nil {
		return command, nil
	}
	if command.Object, err = n.storedForm(present); err != nil {
		return command, err
	}
	err = n.keepRenewable(&command, present)
	return command, err
}

// storedForm encodes n.Written, with the API version in which present is stored.
func (n *Next) storedForm(present *fsm.Object) ([]byte, error) {
	data, err := encode(event.Stored(n.Written))
	if err != nil || present == nil {
		return data, err
	}
	_, version := storedas.Cut(present.Data)
	return storedas.Add(data, version), nil
}

// rewritable returns an error if a kube-apiserver stored present in a version that is not served here. Its fields may differ from those of
// the Go type, so encode could damage it.
func (k *Kind) rewritable(present *fsm.Object) error {
	if _, version := storedas.Cut(present.Data); version != "" && !slices.Contains(k.Versions, version) {
		return apierrors.NewForbidden(k.Resource, present.Key.Name,
			fmt.Errorf("the object is stored as version %.40q, which Leasehold cannot write: change the object through kube-apiserver", version))
	}
	return nil
}

// encode returns the stored form of an object, without a resourceVersion: the store keeps the revision beside it.
func encode(next object.Object) ([]byte, error) {
	version := next.GetResourceVersion()
	next.SetResourceVersion("")
	data, err := next.Marshal()
	next.SetResourceVersion(version)
	return data, err
}
