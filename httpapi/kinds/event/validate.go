package event

import (
	"fmt"
	"slices"
	"unicode/utf8"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/validate/content"
	"k8s.io/apimachinery/pkg/api/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/leasehold/leasehold/httpapi/kinds/object"
)

// Limits in bytes, for Events that have an eventTime.
const (
	maxWord    = 128
	maxMessage = 1024
)

// ValidateCreate returns the faults of a new Event. events.k8s.io has more rules than core v1. Its errors use the field names of core
// v1, as in kube-apiserver.
func ValidateCreate(next object.Object) field.ErrorList {
	e := Core(next)
	found := validateReport(e, controllerField(next))
	if !isCore(next) {
		found = slices.Concat(found, object.Validate(&e.ObjectMeta, validation.NameIsDNSSubdomain), validateFinalizers(e), validateSeries(e.Series), validateNew(e))
	}
	if len(found) > 0 {
		return found
	}
	return append(object.Validate(&e.ObjectMeta, object.PathSegment), validateStorable(e)...)
}

// ValidateUpdate returns the faults of next as the successor of current. In events.k8s.io only the metadata and the series can change.
func ValidateUpdate(next, current object.Object) field.ErrorList {
	e, was := Core(next), Core(current)
	found := append(object.ValidateUpdate(&e.ObjectMeta, &was.ObjectMeta), validateReport(e, controllerField(next))...)
	if !isCore(next) {
		found = append(found, validateFinalizers(e)...)
		if !equality.Semantic.DeepEqual(e.Series, was.Series) {
			found = append(found, validateSeries(e.Series)...)
		}
		found = append(found, validateUnchanged(e, was)...)
	}
	if len(found) > 0 {
		return found
	}
	return validateStorable(e)
}

// validateReport has the rules of both groups. Most apply only to Events with an eventTime, which older recorders do not set.
func validateReport(e *corev1.Event, controller string) (found field.ErrorList) {
	if !wellPlaced(e) {
		found = append(found, field.Invalid(field.NewPath("involvedObject", "namespace"), e.InvolvedObject.Namespace, "does not match event.namespace"))
	}
	if e.EventTime.IsZero() {
		return found
	}
	found = append(found, required(controller, e.ReportingController != "")...)
	for _, fault := range content.IsLabelKey(e.ReportingController) {
		found = append(found, field.Invalid(field.NewPath(controller), e.ReportingController, fault))
	}
	return slices.Concat(found,
		word("reportingInstance", e.ReportingInstance), word("action", e.Action), word("reason", e.Reason), atMost("message", e.Message, maxMessage))
}

// wellPlaced tells whether the namespace of an Event fits that of its object.
func wellPlaced(e *corev1.Event) bool {
	timed := !e.EventTime.IsZero()
	if e.InvolvedObject.Namespace == "" {
		return e.Namespace == metav1.NamespaceDefault || timed && e.Namespace == metav1.NamespaceSystem
	}
	return timed || e.Namespace == e.InvolvedObject.Namespace
}

func validateFinalizers(e *corev1.Event) (found field.ErrorList) {
	for i, name := range e.Finalizers {
		found = append(found, object.ValidateQualifiedFinalizer(name, field.NewPath("metadata", "finalizers").Index(i))...)
	}
	return found
}

func validateSeries(series *corev1.EventSeries) field.ErrorList {
	if series == nil {
		return nil
	}
	return append(check("series.count", series.Count >= 2, "should be at least 2"),
		required("series.lastObservedTime", !series.LastObservedTime.IsZero())...)
}

func validateNew(e *corev1.Event) field.ErrorList {
	const unset = "needs to be unset"
	return slices.Concat(
		required("eventTime", !e.EventTime.IsZero()),
		check("type", e.Type == corev1.EventTypeNormal || e.Type == corev1.EventTypeWarning, "has invalid value: "+e.Type),
		check("firstTimestamp", e.FirstTimestamp.IsZero(), unset),
		check("lastTimestamp", e.LastTimestamp.IsZero(), unset),
		check("count", e.Count == 0, unset),
		check("source", e.Source == corev1.EventSource{}, unset),
	)
}

func validateUnchanged(next, current *corev1.Event) field.ErrorList {
	same := func(name string, next, current any) field.ErrorList {
		return validation.ValidateImmutableField(next, current, field.NewPath(name))
	}
	return slices.Concat(
		same("involvedObject", next.InvolvedObject, current.InvolvedObject),
		same("reason", next.Reason, current.Reason),
		same("message", next.Message, current.Message),
		same("source", next.Source, current.Source),
		same("firstTimestamp", next.FirstTimestamp, current.FirstTimestamp),
		same("lastTimestamp", next.LastTimestamp, current.LastTimestamp),
		same("count", next.Count, current.Count),
		same("type", next.Type, current.Type),
		same("eventTime", next.EventTime, current.EventTime),
		same("action", next.Action, current.Action),
		same("related", next.Related, current.Related),
		same("reportingController", next.ReportingController, current.ReportingController),
		same("reportingInstance", next.ReportingInstance, current.ReportingInstance),
	)
}

// validateStorable has the rules that kube-apiserver does not have.
func validateStorable(e *corev1.Event) field.ErrorList {
	found := slices.Concat(
		object.ValidateTime((*metav1.MicroTime)(&e.FirstTimestamp), field.NewPath("firstTimestamp")),
		object.ValidateTime((*metav1.MicroTime)(&e.LastTimestamp), field.NewPath("lastTimestamp")),
		object.ValidateTime(&e.EventTime, field.NewPath("eventTime")),
		// Protobuf can carry other names. JSON cannot, and the list of namespaces relies on names that sort before the byte 0xff.
		check("metadata.name", utf8.ValidString(e.Name), "must be UTF-8"),
	)
	if e.Series != nil {
		found = append(found, object.ValidateTime(&e.Series.LastObservedTime, field.NewPath("series.lastObservedTime"))...)
	}
	if !AboutLease(e) {
		found = append(found, field.Forbidden(field.NewPath("involvedObject"), "must refer to a Lease: Leasehold stores only Events about Leases"))
	}
	if size := e.Size(); size > MaxBytes {
		found = append(found, field.Forbidden(field.NewPath("message"),
			fmt.Sprintf("the Event is %d bytes including metadata, but Leasehold stores at most %d bytes per Event", size, MaxBytes)))
	}
	return found
}

func word(name, value string) field.ErrorList {
	return append(required(name, value != ""), atMost(name, value, maxWord)...)
}

func atMost(name, value string, limit int) field.ErrorList {
	return check(name, len(value) <= limit, fmt.Sprintf("can have at most %d characters", limit))
}

func required(name string, present bool) field.ErrorList {
	if present {
		return nil
	}
	return field.ErrorList{field.Required(field.NewPath(name), "")}
}

func check(name string, valid bool, fault string) field.ErrorList {
	if valid {
		return nil
	}
	return field.ErrorList{field.Invalid(field.NewPath(name), "", fault)}
}
