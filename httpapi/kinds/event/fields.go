package event

import (
	"cmp"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/fields"

	"github.com/leasehold/leasehold/httpapi/kinds/object"
)

// Selectable returns the fields of an Event that field selectors can use, under their names in the Event's group.
func Selectable(o object.Object) fields.Set {
	e := Core(o)
	set := fields.Set{"metadata.name": e.Name, "metadata.namespace": e.Namespace, "reason": e.Reason, "type": e.Type}
	set[controllerField(o)] = e.ReportingController
	about := "regarding."
	if isCore(o) {
		about = "involvedObject."
		set["source"] = cmp.Or(e.Source.Component, e.ReportingController)
	}
	set[about+"kind"] = e.InvolvedObject.Kind
	set[about+"namespace"] = e.InvolvedObject.Namespace
	set[about+"name"] = e.InvolvedObject.Name
	set[about+"uid"] = string(e.InvolvedObject.UID)
	set[about+"apiVersion"] = e.InvolvedObject.APIVersion
	set[about+"resourceVersion"] = e.InvolvedObject.ResourceVersion
	set[about+"fieldPath"] = e.InvolvedObject.FieldPath
	return set
}

func isCore(o object.Object) bool {
	_, is := o.(*corev1.Event)
	return is
}

// controllerField returns the name of the field ReportingController in the Event's group.
func controllerField(o object.Object) string {
	if isCore(o) {
		return "reportingComponent"
	}
	return "reportingController"
}
