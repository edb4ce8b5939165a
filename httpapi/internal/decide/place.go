package decide

import (
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
)

// Placed returns an error unless next has the name and the namespace of key. An object without a namespace gets that of key.
func (k *Kind) Placed(next object.Object, key fsm.Key) error {
	if err := Named(next, key.Name); err != nil {
		return err
	}
	return k.InNamespace(next, key.Namespace)
}

// Named returns an error unless a sent object has the name in the request's path.
func Named(next object.Object, name string) error {
	switch next.GetName() {
	case name:
		return nil
	case "":
		return badRequest("the name of the object (%s based on URL) was undeterminable: name must be provided", name)
	}
	return badRequest("the name of the object (%s) does not match the name on the URL (%s)", next.GetName(), name)
}

// InNamespace fills in or checks the namespace of a sent object, if the kind has namespaces.
func (k *Kind) InNamespace(next object.Object, namespace string) error {
	if k.Global {
		next.SetNamespace("")
		return nil
	}
	if next.GetNamespace() == "" {
		next.SetNamespace(namespace)
	}
	if next.GetNamespace() != namespace {
		return badRequest("the namespace of the provided object does not match the namespace sent on the request")
	}
	return nil
}

func badRequest(format string, args ...any) error {
	return apierrors.NewBadRequest(fmt.Sprintf(format, args...))
}
