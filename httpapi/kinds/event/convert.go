package event

import (
	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"

	"github.com/leasehold/leasehold/httpapi/kinds/object"
)

// Core returns an Event of either group as one of core v1. The result shares memory with o.
func Core(o object.Object) *corev1.Event { return Stored(o).(*corev1.Event) }

// Stored converts an Event of events.k8s.io to core v1. It returns any other object as it is.
func Stored(o object.Object) object.Object {
	e, ok := o.(*eventsv1.Event)
	if !ok {
		return o
	}
	return &corev1.Event{
		ObjectMeta:          e.ObjectMeta,
		Related:             e.Related,
		Type:                e.Type,
		Reason:              e.Reason,
		Action:              e.Action,
		EventTime:           e.EventTime,
		ReportingController: e.ReportingController,
		ReportingInstance:   e.ReportingInstance,
		InvolvedObject:      e.Regarding,
		Message:             e.Note,
		Source:              e.DeprecatedSource,
		FirstTimestamp:      e.DeprecatedFirstTimestamp,
		LastTimestamp:       e.DeprecatedLastTimestamp,
		Count:               e.DeprecatedCount,
		Series:              (*corev1.EventSeries)(e.Series),
	}
}

// viewed is the inverse of Stored.
func viewed(o object.Object) object.Object {
	e := Core(o)
	return &eventsv1.Event{
		ObjectMeta:               e.ObjectMeta,
		Related:                  e.Related,
		Type:                     e.Type,
		Reason:                   e.Reason,
		Action:                   e.Action,
		EventTime:                e.EventTime,
		ReportingController:      e.ReportingController,
		ReportingInstance:        e.ReportingInstance,
		Regarding:                e.InvolvedObject,
		Note:                     e.Message,
		DeprecatedSource:         e.Source,
		DeprecatedFirstTimestamp: e.FirstTimestamp,
		DeprecatedLastTimestamp:  e.LastTimestamp,
		DeprecatedCount:          e.Count,
		Series:                   (*eventsv1.EventSeries)(e.Series),
	}
}
