package object

import (
	"reflect"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"
)

// Kind is a kind of objects in one version.
type Kind struct {
	schema.GroupVersionKind

	// New makes an empty object. All versions of a kind have the same Go type here. They differ only in their name.
	New func() Object

	// Default sets the fields that every object of this kind has, after any write. Nil if there are none.
	Default func(o Object)

	// MicroTimes are the fields of the spec that are metav1.MicroTime.
	MicroTimes []string

	// LenientTimes accepts these with zero to nine digits of a second (JavaScript sends three, Rust nine, Python none on whole
	// seconds). kube-apiserver accepts six digits alone.
	LenientTimes bool

	// Versions are all served versions of this kind, this one included.
	Versions []string

	// Former are versions that are not served but recognized, for example in a patch.
	Former []string

	// Twin is the same kind in another group, with another Go type. Nil if there is none.
	Twin *Kind

	// View means that the objects are stored as those of Twin, and converted by FromTwin when they are read.
	View     bool
	FromTwin func(o Object) Object
}

// SetDefaults sets the fields that every object of this kind has.
func (k *Kind) SetDefaults(o Object) {
	if k.Default != nil {
		k.Default(o)
	}
}

// Internal returns the name of the kind in some errors of kube-apiserver, for example coordination.Lease.
func (k *Kind) Internal() string {
	group, _, _ := strings.Cut(k.Group, ".")
	if group == "" || k.View {
		group = "core"
	}
	return group + "." + k.Kind
}

// As returns a shallow copy of an object, with this kind and apiVersion.
func (k *Kind) As(o Object) Object {
	out := k.New()
	reflect.ValueOf(out).Elem().Set(reflect.ValueOf(o).Elem())
	out.GetObjectKind().SetGroupVersionKind(k.GroupVersionKind)
	return out
}

// In returns the same kind in another version. ok is false if the kind does not have that version.
func (k *Kind) In(version schema.GroupVersion) (other Kind, ok bool) {
	other = *k
	other.GroupVersionKind = version.WithKind(k.Kind)
	return other, version.Group == k.Group && slices.Contains(k.Versions, version.Version)
}
