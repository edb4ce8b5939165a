package termination

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/leasehold/leasehold/httpapi/kinds/object"
)

// remains counts the objects that are still in a namespace after a turn of deletions.
type remains struct {
	more       bool           // some objects are still to be deleted; then the maps are nil
	resources  map[string]int // objects by resource
	finalizers map[string]int // objects by finalizer
}

func (c *Controller) remaining(name string) remains {
	left := remains{resources: make(map[string]int), finalizers: make(map[string]int)}
	for resource, o := range c.writer.Contents(c.store.State(), name) {
		if o != nil && o.GetDeletionTimestamp() == nil {
			return remains{more: true}
		}
		left.resources[resource.String()]++
		if o == nil {
			c.logger.Error("failed to decode an object in a terminating namespace; not deleting it", "namespace", name, "resource", resource)
			continue
		}
		for _, finalizer := range o.GetFinalizers() {
			left.finalizers[finalizer]++
		}
	}
	return left
}

// tell writes the remaining objects into a namespace's conditions, with the messages of kube-apiserver's controller. It returns true if a
// condition has changed.
func (r remains) tell(status *corev1.NamespaceStatus, now time.Time) (news bool) {
	for _, condition := range []corev1.NamespaceCondition{
		{Type: corev1.NamespaceDeletionDiscoveryFailure, Status: corev1.ConditionFalse, Reason: "ResourcesDiscovered", Message: "All resources successfully discovered"},
		{Type: corev1.NamespaceDeletionGVParsingFailure, Status: corev1.ConditionFalse, Reason: "ParsedGroupVersions", Message: "All legacy kube types successfully parsed"},
		{Type: corev1.NamespaceDeletionContentFailure, Status: corev1.ConditionFalse, Reason: "ContentDeleted", Message: "All content successfully deleted, may be waiting on finalization"},
		{Type: corev1.NamespaceContentRemaining, Status: corev1.ConditionTrue, Reason: "SomeResourcesRemain",
			Message: "Some resources are remaining: " + sentence(r.resources, "%s has %d resource instances")},
		{Type: corev1.NamespaceFinalizersRemaining, Status: corev1.ConditionTrue, Reason: "SomeFinalizersRemain",
			Message: "Some finalizers are remaining: " + sentence(r.finalizers, "%s in %d resource instances")},
	} {
		condition.LastTransitionTime = object.Moment(now)
		at := slices.IndexFunc(status.Conditions, func(c corev1.NamespaceCondition) bool { return c.Type == condition.Type })
		if at < 0 {
			status.Conditions, news = append(status.Conditions, condition), true
			continue
		}
		present := &status.Conditions[at]
		if present.Status == condition.Status {
			condition.LastTransitionTime = present.LastTransitionTime
		}
		if *present != condition {
			*present, news = condition, true
		}
	}
	return news
}

// sentence formats counts, sorted by name.
func sentence(counts map[string]int, format string) string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprintf(format, name, counts[name]))
	}
	return strings.Join(parts, ", ")
}
