package fieldmanager

import (
	"fmt"
	"sync"
	"time"
	"unicode/utf8"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/managedfields"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"

	"github.com/leasehold/leasehold/httpapi/discovery"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
	"github.com/leasehold/leasehold/httpapi/media"
)

// Manager computes managedFields for the requests in one version of a kind. It is safe for concurrent use.
type Manager struct {
	kind     object.Kind
	general  *managedfields.FieldManager
	renewals *renewals
}

// New reads the schema of a kind, which takes some milliseconds. One Manager is enough for a process.
func New(kind object.Kind) (*Manager, error) { return NewFor(kind, "") }

// NewFor is New for requests to a subresource, or to the object itself if that is "". Such requests cannot change the fields in
// reset, so they give them no owner.
func NewFor(kind object.Kind, subresource string, reset ...fieldpath.Path) (*Manager, error) {
	types, err := typeConverter()
	if err != nil {
		return nil, fmt.Errorf("field manager: %w", err)
	}
	c := converter{kind}
	var unowned map[fieldpath.APIVersion]fieldpath.Filter
	if len(reset) > 0 {
		version := fieldpath.APIVersion(kind.GroupVersion().String())
		unowned = fieldpath.NewExcludeFilterSetMap(map[fieldpath.APIVersion]*fieldpath.Set{version: fieldpath.NewSet(reset...)})
	}
	general, err := managedfields.NewDefaultFieldManager(types, c, c, c, kind.GroupVersionKind, kind.GroupVersion(), subresource, unowned)
	if err != nil {
		return nil, fmt.Errorf("field manager: %w", err)
	}
	return &Manager{kind: kind, general: general, renewals: newRenewals()}, nil
}

// typeConverter knows the structure of all served types. As in kube-apiserver, it comes from the OpenAPI description.
var typeConverter = sync.OnceValues(func() (managedfields.TypeConverter, error) {
	schemas, err := discovery.Schemas()
	if err != nil {
		return nil, err
	}
	return managedfields.NewTypeConverter(schemas, false)
})

// Update sets the managedFields of next, which a create (current is nil), update or patch by manager is about to store. The entries
// that next has already are the client's: nil or undecodable entries mean those of current, and an empty list or a single empty
// entry clears all. Fields that did not change keep their owners and times. An object whose fields have no owner (created so, or
// cleared) is not tracked until the first apply.
//
// Call Update before object.PrepareUpdate, and after everything that changes the client's fields.
func (m *Manager) Update(current, next object.Object, manager string, now time.Time) {
	if current != nil && m.renewals.answer(current, next, manager, now) {
		return
	}
	m.update(current, next, manager, now)
}

// update is Update by the library alone.
func (m *Manager) update(current, next object.Object, manager string, now time.Time) {
	if current == nil {
		current = m.kind.New()
	}
	if !areText(next.GetManagedFields()) {
		next.SetManagedFields(nil)
	}
	known := times(current.GetManagedFields(), next.GetManagedFields())
	if _, err := m.general.Update(current, next, manager); err != nil || !areText(next.GetManagedFields()) {
		// An object that cannot be tracked is stored nevertheless, with its previous owners, as in kube-apiserver.
		next.SetManagedFields(current.GetManagedFields())
		return
	}
	stamp(next.GetManagedFields(), known, now)
}

// Apply merges the applied configuration in body into current, or makes a new object from it if current is nil. The body is CBOR or
// YAML, which includes JSON. Apply returns a new object. The caller checks its name, uid and version. If nothing changes, the new
// object equals current, its times included. fieldValidation affects duplicate keys alone: other problems of the body are always
// errors.
//
// The error is ErrMalformed, ErrTooManyEntries, a *Conflict, or any other error, which the server answers with 500.
func (m *Manager) Apply(current object.Object, body []byte, encoding media.Encoding, manager string, force bool, fieldValidation string, now time.Time) (next object.Object, warnings []string, err error) {
	if current == nil {
		current = m.kind.New()
	}
	config, err := decode(body, encoding)
	if err != nil {
		return nil, nil, err
	}
	if err := TreeFits(config.Object); err != nil {
		return nil, nil, err
	}
	m.kind.TimesInTree(config.Object)
	known := times(current.GetManagedFields())
	merged, err := m.general.Apply(current, config, manager, force)
	if err != nil {
		return nil, nil, applyError(err)
	}
	next, ok := merged.(object.Object)
	if !ok {
		return nil, nil, fmt.Errorf("apply: got %T, want a %s", merged, m.kind.Kind)
	}
	*object.Type(next) = metav1.TypeMeta{}
	stamp(next.GetManagedFields(), known, now)

	warnings, err = repeatedKeys(body, encoding, fieldValidation)
	if err != nil {
		return nil, nil, err
	}
	return next, warnings, nil
}

// areText reports whether the field sets of the entries are UTF-8. The library accepts sets that are not, but a response with such
// a set would be neither JSON nor YAML.
func areText(entries []metav1.ManagedFieldsEntry) bool {
	for i := range entries {
		if fields := entries[i].FieldsV1; fields != nil && !utf8.Valid(fields.GetRawBytes()) {
			return false
		}
	}
	return true
}
