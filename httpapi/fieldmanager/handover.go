package fieldmanager

import (
	"bytes"
	"time"
	"unicode/utf8"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
)

// maxAnnotations bounds the work that is done twice if the library has to take over.
const maxAnnotations = 64

// handOver handles the releases and acquisitions among replicas of one program, during which nobody works. Unlike renewals, they also add
// or remove the holder and annotations. The manager must have an entry, and no other may own any of these fields. The result always equals
// the library's.
func (r *renewals) handOver(current, next *coordinationv1.Lease, manager string, now time.Time) bool {
	if len(current.Annotations)+len(next.Annotations) > maxAnnotations {
		return false
	}
	renewal := *next
	renewal.Annotations, renewal.Spec.HolderIdentity = current.Annotations, current.Spec.HolderIdentity
	if changed, _ := changedSpec(&current.Spec, &renewal.Spec); changed == 0 || !r.renew(current, &renewal, manager, now) {
		return false
	}
	written, removed := handedOver(current, next)
	for i := range renewal.ManagedFields { // renew has copied them, and has set the manager's time
		entry, fields := &renewal.ManagedFields[i], &fieldpath.Set{}
		if fields.FromJSON(bytes.NewReader(entry.FieldsV1.GetRawBytes())) != nil {
			return false
		}
		if entry.Manager != manager || entry.Operation != metav1.ManagedFieldsOperationUpdate || entry.Subresource != "" {
			if manager == "" || !fields.Intersection(written.Union(removed)).Empty() {
				return false
			}
			continue
		}
		text, err := fields.Difference(removed).Union(written).ToJSON()
		if err != nil || !utf8.Valid(text) {
			return false
		}
		entry.FieldsV1 = metav1.NewFieldsV1(string(text))
	}
	next.ManagedFields = renewal.ManagedFields
	return true
}

// handedOver returns the paths of the holder and the annotations that are added or changed, and those that are removed.
func handedOver(current, next *coordinationv1.Lease) (written, removed *fieldpath.Set) {
	written, removed = &fieldpath.Set{}, &fieldpath.Set{}
	note := func(had, has, equal bool, path ...any) {
		if has && !(had && equal) {
			written.Insert(fieldpath.MakePathOrDie(path...))
		} else if had && !has {
			removed.Insert(fieldpath.MakePathOrDie(path...))
		}
	}
	from, to := current.Spec.HolderIdentity, next.Spec.HolderIdentity
	note(from != nil, to != nil, same(from, to), "spec", "holderIdentity")
	note(len(current.Annotations) > 0, len(next.Annotations) > 0, true, "metadata", "annotations")
	for _, keys := range []map[string]string{current.Annotations, next.Annotations} {
		for key := range keys {
			before, had := current.Annotations[key]
			after, has := next.Annotations[key]
			note(had, has, before == after, "metadata", "annotations", key)
		}
	}
	return written, removed
}
