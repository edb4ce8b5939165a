package fieldmanager

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/httpapi/internal/bound"
	"github.com/leasehold/leasehold/httpapi/kinds/lease"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
)

// MaxEntries limits the labels, annotations, finalizers, owner references and managed fields of an object, counted together. The
// time to find their owners grows with the square of their number: some tens of milliseconds for 5,000, and minutes for as many as
// fit into a body of 3 MiB.
const MaxEntries = 5000

// ErrTooManyEntries means that an object has more than MaxEntries.
var ErrTooManyEntries = errors.New("too many labels, annotations, finalizers, owner references and managed fields")

// spareManagers is how many field managers may apply to an object that has MaxEntries already.
const spareManagers = 100

// spareAnnotations is how many annotations with lease.AnnotationPrefix do not count, because a takeover adds them.
const spareAnnotations = 10

// maxSetMarks limits the brackets, commas and escapes in the field sets of an object. A key of a set may hold JSON of its own, which
// the limits of a body take for one string. Without such keys, a value has two marks.
const maxSetMarks = 2 * bound.MaxValues

// spareMarks is for the field sets of spareManagers that apply only a spec.
const spareMarks = 20 * spareManagers

// Fits returns nil if next, as the client sent it, is not too large for Update, else ErrTooManyEntries. current is nil for a create.
//
// Update adds a manager afterwards, so a stored object may exceed the limits. It can still be renewed, because a write that adds nothing fits.
func Fits(next, current object.Object) error {
	entries, managers := count(next)
	if entriesBefore, managersBefore := count(current); entries > entriesBefore || managers > managersBefore {
		if err := fits(entries + managers); err != nil {
			return err
		}
	}
	return setsFit(next, current, maxSetMarks)
}

// AppliedFits is Fits for the result of Apply, which already has the entry of its manager. That entry does not count, for up to
// spareManagers. Unlike the managers of updates, those of applies are never merged, so their number needs a limit.
func AppliedFits(next, current object.Object) error {
	entries, managers := count(next)
	entriesBefore, managersBefore := count(current)
	if entries > entriesBefore {
		if err := fits(entries + min(managers, managersBefore)); err != nil {
			return err
		}
	}
	if managers > max(managersBefore, spareManagers) {
		if err := fits(entries + managers - spareManagers); err != nil {
			return err
		}
	}
	return setsFit(next, current, maxSetMarks+spareMarks)
}

// count returns the number of labels, annotations, finalizers and owners of an object, and that of its managers. o may be nil.
func count(o object.Object) (entries, managers int) {
	if o == nil {
		return 0, 0
	}
	meta := object.Meta(o)
	spared := 0
	for key := range meta.Annotations {
		if spared < spareAnnotations && strings.HasPrefix(key, lease.AnnotationPrefix) {
			spared++
		}
	}
	return len(meta.Labels) + len(meta.Annotations) - spared + len(meta.Finalizers) + len(meta.OwnerReferences), len(meta.ManagedFields)
}

// setsFit returns an error if the field sets of next have more marks than both limit and those of current, which may be nil.
func setsFit(next, current object.Object, limit int) error {
	managers := next.GetManagedFields()
	if len(managers) == 1 && managers[0].FieldsV1.Size() <= limit { // as in a renewal
		return nil
	}
	if marks := countMarks(managers); marks <= limit || current != nil && marks <= countMarks(current.GetManagedFields()) {
		return nil
	}
	return fmt.Errorf("%w: managedFields[].fieldsV1 is too complex, with more than %d brackets, commas and escapes", ErrTooManyEntries, maxSetMarks)
}

func countMarks(managers []metav1.ManagedFieldsEntry) (marks int) {
	for i := range managers {
		if fields := managers[i].FieldsV1; fields != nil {
			for _, mark := range []string{"{", "[", ",", `\u`} {
				marks += bytes.Count(fields.GetRawBytes(), []byte(mark))
			}
		}
	}
	return marks
}

const (
	// otherMembers is for the members of a body that are no entries, such as its name and its spec, and for spareManagers.
	otherMembers = 100 + spareManagers
	// ownerFields is the number of fields of an owner reference.
	ownerFields = 6
)

// TreeFits bounds the work of merging a body that is decoded but not yet checked. It accepts any body whose object has at most MaxEntries,
// so the caller must check the result too.
func TreeFits(tree map[string]any) error {
	var size treeSize
	size.add(tree)
	return fits(max(size.members, size.ordered) - otherMembers)
}

// treeSize counts the members of all maps and lists in a body. An owner or a manager counts as one.
type treeSize struct {
	members int
	ordered int // members of a strategic patch's $setElementOrder lists, which name the entries a second time
}

func (s *treeSize) add(value any) {
	switch value := value.(type) {
	case map[string]any:
		for key, child := range value {
			s.members++
			s.addField(key, child)
		}
	case []any:
		for _, child := range value {
			s.members++
			s.add(child)
		}
	}
}

func (s *treeSize) addField(key string, value any) {
	list, isList := value.([]any)
	switch {
	case isList && strings.HasPrefix(key, "$setElementOrder/"):
		s.ordered += len(list)
	case isList && key == "managedFields": // never merged, and Fits limits their content
		s.members += len(list)
	case isList && key == "ownerReferences":
		for _, owner := range list {
			var fields treeSize
			fields.add(owner)
			s.members += 1 + max(0, fields.members+fields.ordered-ownerFields)
		}
	default:
		s.add(value)
	}
}

func fits(entries int) error {
	if entries > MaxEntries {
		return fmt.Errorf("%w: more than %d", ErrTooManyEntries, MaxEntries)
	}
	return nil
}
