package media

import (
	"fmt"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/leasehold/leasehold/httpapi/kinds/object"
)

// EncodeShaped encodes an object of a kind that has no Codec, in the accepted shape and encoding. The object has its kind and
// apiVersion set, and the shape is not Table. The error is a *NotAcceptableError if the shape is that of a list.
func (a Accepted) EncodeShaped(o runtime.Object) ([]byte, error) {
	switch a.Shape {
	case PartialList:
		kind := object.Kind{GroupVersionKind: o.GetObjectKind().GroupVersionKind()}
		return nil, &NotAcceptableError{
			Message: fmt.Sprintf("you requested PartialObjectMetadataList, but the requested object is not a list (*%s)", kind.Internal()),
		}
	case Partial:
		accessor, err := meta.Accessor(o)
		if err != nil {
			return nil, err
		}
		partial := meta.AsPartialObjectMetadata(accessor)
		partial.APIVersion, partial.Kind = "meta.k8s.io/"+a.Version, "PartialObjectMetadata"
		o = partial
	}
	return a.Encode(o)
}
