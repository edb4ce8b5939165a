package fieldmanager

import (
	"cmp"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// The library reads the clock itself. It copies pointers to existing times, so a new pointer marks a time that it made. stamp
// replaces such a time by the caller's.

// times returns the times of entries before a call of the library.
func times(lists ...[]metav1.ManagedFieldsEntry) map[*metav1.Time]bool {
	known := map[*metav1.Time]bool{}
	for _, entries := range lists {
		for i := range entries {
			if entries[i].Time != nil {
				known[entries[i].Time] = true
			}
		}
	}
	return known
}

// stamp sets now in the entries whose time is not known, and sorts the entries again.
func stamp(entries []metav1.ManagedFieldsEntry, known map[*metav1.Time]bool, now time.Time) {
	for i := range entries {
		if at := entries[i].Time; at != nil && !known[at] {
			entries[i].Time = moment(now)
		}
	}
	order(entries)
}

func moment(now time.Time) *metav1.Time {
	return &metav1.Time{Time: now.UTC().Truncate(time.Second)}
}

// order sorts entries as the server does: Apply before Update, the oldest first.
func order(entries []metav1.ManagedFieldsEntry) {
	slices.SortFunc(entries, func(a, b metav1.ManagedFieldsEntry) int {
		return cmp.Or(
			cmp.Compare(a.Operation, b.Operation),
			cmp.Compare(seconds(a.Time), seconds(b.Time)),
			cmp.Compare(a.Manager, b.Manager),
			cmp.Compare(a.APIVersion, b.APIVersion),
			cmp.Compare(a.Subresource, b.Subresource),
		)
	})
}

func seconds(at *metav1.Time) int64 {
	if at == nil {
		return 0
	}
	return at.Unix()
}
