package fieldmanager

import (
	"fmt"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/leasehold/leasehold/httpapi/kinds/object"
)

// converter implements the parts of a scheme that the library needs, for one kind whose versions all have the same Go type. Unlike
// a scheme, it does not write the kind into the objects that it is given, since they are shared.
type converter struct {
	kind object.Kind
}

// ConvertToVersion returns a shallow copy of an object, or an object made from a merged map. An unknown version is an error; the
// library then drops the entries that name it.
func (c converter) ConvertToVersion(in runtime.Object, target runtime.GroupVersioner) (runtime.Object, error) {
	version, _ := target.(schema.GroupVersion)
	kind, ok := c.kind.In(version)
	if !ok {
		return nil, runtime.NewNotRegisteredErrForTarget("leasehold", nil, target)
	}
	switch in := in.(type) {
	case object.Object:
		return kind.As(in), nil
	case *unstructured.Unstructured:
		out := kind.New()
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(in.Object, out); err != nil {
			return nil, fmt.Errorf("unable to convert unstructured object to %v: %w", kind.GroupVersionKind, err)
		}
		return kind.As(out), nil
	}
	return nil, fmt.Errorf("convert %T: not a %s", in, kind.Kind)
}

func (converter) Convert(in, _, _ any) error {
	return fmt.Errorf("convert %T: not supported", in)
}

func (converter) ConvertFieldLabel(_ schema.GroupVersionKind, label, value string) (string, string, error) {
	return label, value, nil
}

// Default sets the defaults of the kind.
func (c converter) Default(o runtime.Object) {
	if o, ok := o.(object.Object); ok {
		c.kind.SetDefaults(o)
	}
}

// New returns the empty object that the library compares with when it begins to track an object.
func (c converter) New(schema.GroupVersionKind) (runtime.Object, error) {
	return c.kind.New(), nil
}
