package decide

import (
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/discovery"
	"github.com/leasehold/leasehold/httpapi/kinds/event"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
	"github.com/leasehold/leasehold/httpapi/media"
)

// events returns the kind Event in both of its groups, the stored one first.
func events() ([]*Kind, error) {
	rules := rulesOf(event.ValidateCreate, event.ValidateUpdate, event.Equal)
	rules.lifecycle = lifecycle{Admit: admitEvent, delete: deleteEvent}
	core, view := event.Kinds()
	var kinds []*Kind
	for _, kind := range []object.Kind{core, view} {
		k, err := newKind(discovery.Events(kind.Group), media.Events(kind), rules, false)
		if err != nil {
			return nil, err
		}
		k.Unconditional, k.Selectable = true, event.Selectable
		kinds = append(kinds, k)
	}
	return kinds, nil
}

// admitEvent answers an Event about another kind like a resource that is not served, which recorders do not retry. It also bounds the
// number of Events while they come faster than the leader removes them.
func admitEvent(state *fsm.State, next object.Object) error {
	if !event.AboutLease(next) {
		about := event.Core(next).InvolvedObject
		return &apierrors.StatusError{ErrStatus: metav1.Status{
			Status: metav1.StatusFailure, Code: 404, Reason: metav1.StatusReasonNotFound, Details: &metav1.StatusDetails{},
			Message: fmt.Sprintf("Leasehold stores only Events about Leases, and this one is about kind %.100q of apiVersion %.100q", about.Kind, about.APIVersion),
		}}
	}
	if state.Count(event.Resource, "", "") >= event.MaxCount {
		return apierrors.NewTooManyRequests(fmt.Sprintf("the limit of %d Events is reached, please try again after the server has removed the oldest ones", event.MaxCount), 1)
	}
	return nil
}

// deleteEvent ignores the propagation policy: in Kubernetes, Events take no part in garbage collection.
func deleteEvent(current object.Object, _ *metav1.DeleteOptions, now time.Time) (shown, kept object.Object) {
	background := metav1.DeletePropagationBackground
	return object.Delete(current, &metav1.DeleteOptions{PropagationPolicy: &background}, now)
}
