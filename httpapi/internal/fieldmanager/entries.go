package fieldmanager

import (
	"bytes"
	"errors"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/httpapi/internal/bound"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
)

// MaxEntries limits the labels, annotations, finalizers, owner references and managed fields of an object, counted together. The
// time to find their owners grows with the square of their number: some tens of milliseconds for 5,000, and minutes for as many as
// fit into a body of 3 MiB.
const MaxEntries = 5000

// ErrTooManyEntries means that an object has more than MaxEntries.
var ErrTooManyEntries = errors.New("too many labels, annotations, finalizers, owner references and managed fields")

// Fits returns nil if an object is not too large for Update, else ErrTooManyEntries.
func Fits(next object.Object) error {
	meta := object.Meta(next)
	if err := setsFit(meta.ManagedFields); err != nil {
		return err
	}
	return fits(len(meta.Labels) + len(meta.Annotations) + len(meta.Finalizers) + len(meta.OwnerReferences) + len(meta.ManagedFields))
}

// maxSetMarks limits the brackets, commas and escapes in the field sets of an object. A key of a set may hold JSON of its own, which
// the limits of a body take for one string. Without such keys, a value has two marks.
const maxSetMarks = 2 * bound.MaxValues

func setsFit(entries []metav1.ManagedFieldsEntry) error {
	marks := 0
	for i := range entries {
		if fields := entries[i].FieldsV1; fields != nil {
			set := fields.GetRawBytes()
			if len(entries) == 1 && len(set) <= maxSetMarks { // as in a renewal
				return nil
			}
			for _, mark := range []string{"{", "[", ",", `\u`} {
				marks += bytes.Count(set, []byte(mark))
			}
		}
	}
	if marks > maxSetMarks {
		return fmt.Errorf("%w: managedFields[].fieldsV1 is too complex, with more than %d brackets, commas and escapes", ErrTooManyEntries, maxSetMarks)
	}
	return nil
}

// TreeFits is Fits for a body that is decoded but not yet checked. It counts all members of the maps and lists in it.
func TreeFits(tree map[string]any) error { return fits(entries(tree)) }

// entries counts the members of all maps and lists in value, and stops where there are too many.
func entries(value any) (count int) {
	switch value := value.(type) {
	case map[string]any:
		for _, child := range value {
			if count += 1 + entries(child); count > MaxEntries {
				return count
			}
		}
	case []any:
		for _, child := range value {
			if count += 1 + entries(child); count > MaxEntries {
				return count
			}
		}
	}
	return count
}

func fits(entries int) error {
	if entries > MaxEntries {
		return fmt.Errorf("%w: more than %d", ErrTooManyEntries, MaxEntries)
	}
	return nil
}
