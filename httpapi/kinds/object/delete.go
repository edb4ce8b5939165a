package object

//lint:file-ignore SA1019 orphanDependents is deprecated, but clients may still send it.

import (
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Delete returns the effect of a delete of current. Without finalizers the delete removes the object, and both results are nil.
// Otherwise shown is the object for the response, marked as deleted, and kept is the object that stays in the store.
//
// The two finalizers of the garbage collector are in shown but not in kept: no object depends on a stored one, so their work is
// done already. If there are no other finalizers, the object is removed: kept is nil, and shown is its last state.
//
// After a repeated delete kept equals current, so there is no new version. The grace period has no effect.
func Delete(current Object, options *metav1.DeleteOptions, now time.Time) (shown, kept Object) {
	return DeleteAwaiting(current, options, now, nil)
}

// DeleteAwaiting is Delete beside a garbage collector: those of its finalizers that are in awaited are kept like any other.
func DeleteAwaiting(current Object, options *metav1.DeleteOptions, now time.Time, awaited []string) (shown, kept Object) {
	finalizers := FinalizersForDelete(current.GetFinalizers(), options)
	if len(finalizers) == 0 {
		return nil, nil
	}
	shown = Copy(current)
	meta := Meta(shown)
	meta.Finalizers = finalizers
	if meta.DeletionTimestamp == nil && meta.Generation > 0 {
		meta.Generation++
	}
	moment := Moment(now)
	if meta.DeletionTimestamp == nil || meta.DeletionTimestamp.After(moment.Time) {
		meta.DeletionTimestamp = &moment
	}
	meta.DeletionGracePeriodSeconds = new(int64)
	holding := holders(finalizers, awaited)
	switch len(holding) {
	case 0:
		return shown, nil
	case len(finalizers):
		return shown, shown
	}
	kept = Copy(shown)
	kept.SetFinalizers(holding)
	return shown, kept
}

// Released reports whether writing next over current completes a deletion: current is marked as deleted, and next has no finalizer
// that the deletion waits for. The write then removes the object, and the response is next with the version of current.
func Released(next, current *metav1.ObjectMeta) bool {
	if len(Holders(next.Finalizers)) > 0 || current.DeletionTimestamp == nil {
		return false
	}
	return current.DeletionGracePeriodSeconds == nil || *current.DeletionGracePeriodSeconds == 0
}

// Holders returns the finalizers that a deletion waits for: all but those of the garbage collector.
func Holders(finalizers []string) []string { return holders(finalizers, nil) }

func holders(finalizers, awaited []string) []string {
	var holding []string
	for _, finalizer := range finalizers {
		if finalizer != metav1.FinalizerOrphanDependents && finalizer != metav1.FinalizerDeleteDependents || slices.Contains(awaited, finalizer) {
			holding = append(holding, finalizer)
		}
	}
	return holding
}

// FinalizersForDelete sets or removes the two finalizers of the garbage collector, which represent the propagation policy. A delete
// without a policy keeps that of the object. If no finalizer is added or removed, the list does not change, duplicates and order
// included.
func FinalizersForDelete(current []string, options *metav1.DeleteOptions) []string {
	orphan, foreground := policy(current, options)
	next := Holders(current)
	if orphan {
		next = append(next, metav1.FinalizerOrphanDependents)
	}
	if foreground {
		next = append(next, metav1.FinalizerDeleteDependents)
	}
	if sameSet(current, next) {
		return current
	}
	return next
}

func policy(finalizers []string, options *metav1.DeleteOptions) (orphan, foreground bool) {
	switch {
	case options != nil && options.OrphanDependents != nil:
		return *options.OrphanDependents, false
	case options != nil && options.PropagationPolicy != nil:
		return *options.PropagationPolicy == metav1.DeletePropagationOrphan,
			*options.PropagationPolicy == metav1.DeletePropagationForeground
	}
	for _, finalizer := range finalizers {
		switch finalizer {
		case metav1.FinalizerOrphanDependents:
			return true, false
		case metav1.FinalizerDeleteDependents:
			return false, true
		}
	}
	return false, false
}

func sameSet(a, b []string) bool {
	within := func(list []string) func(string) bool {
		return func(s string) bool { return !slices.Contains(list, s) }
	}
	return !slices.ContainsFunc(a, within(b)) && !slices.ContainsFunc(b, within(a))
}
