package patch

import (
	"encoding/json"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	kjson "sigs.k8s.io/json"

	"github.com/leasehold/leasehold/httpapi/kinds/object"
)

// encode returns the object as clients read it, since patches refer to that form.
func encode(kind object.Kind, current object.Object) ([]byte, error) {
	text, err := json.Marshal(kind.As(current))
	if err != nil {
		return nil, fmt.Errorf("encode %s/%s: %w", current.GetNamespace(), current.GetName(), err)
	}
	return text, nil
}

// decode decodes the patched text. complaints are unknown and duplicate fields; an error means that the text is no object of the
// kind. Field names are case-sensitive, and whole numbers must be written as such. The kind and the apiVersion may be missing, and
// the apiVersion may be that of any version of the kind.
func decode(kind object.Kind, text []byte) (next object.Object, complaints []error, err error) {
	next = kind.New()
	complaints, err = kjson.UnmarshalStrict(text, next)
	if err != nil {
		return nil, nil, err
	}
	if !known(kind, object.Type(next)) {
		return nil, nil, unknown(kind, object.Type(next))
	}
	return next, complaints, nil
}

func known(kind object.Kind, given *metav1.TypeMeta) bool {
	if given.Kind != "" && given.Kind != kind.Kind {
		return false
	}
	if given.APIVersion == "" {
		return true
	}
	version, err := schema.ParseGroupVersion(given.APIVersion)
	_, served := kind.In(version)
	return err == nil && (served || version.Group == kind.Group && slices.Contains(kind.Former, version.Version))
}

// unknown returns the error about a wrong kind or apiVersion in the result, in apimachinery's own words.
func unknown(kind object.Kind, given *metav1.TypeMeta) error {
	patched := given.GroupVersionKind()
	if patched.Kind == "" {
		patched.Kind = kind.Kind
	}
	if given.APIVersion == "v1" { // kube-apiserver knows core v1, and fails to convert the object
		return fmt.Errorf("converting (v1.%s) to (%s): unknown conversion", patched.Kind, kind.Internal())
	}
	_, err := runtime.NewScheme().New(patched)
	return err
}
