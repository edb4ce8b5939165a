package decide

import (
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/utils/ptr"

	"github.com/leasehold/leasehold/httpapi/kinds/lease"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
)

// protectFromDelete returns an error if was is the Lease of a protected holder. kubectl delete --force sends a grace period of 0.
func (k *Kind) protectFromDelete(was object.Object, options *metav1.DeleteOptions, by By) error {
	current, isLease := was.(*coordinationv1.Lease)
	if !isLease || by.Controller || ptr.Deref(options.GracePeriodSeconds, 1) == 0 {
		return nil
	}
	if err := lease.CheckDelete(current, by.Now); err != nil {
		return k.conflict(current.Name, err)
	}
	return nil
}

// protectFromUpdate returns an error if next frees or shortens the Lease of a protected holder.
func (k *Kind) protectFromUpdate(next, was object.Object, by By) error {
	current, isLease := was.(*coordinationv1.Lease)
	if !isLease || by.Controller {
		return nil
	}
	if err := lease.CheckUpdate(next.(*coordinationv1.Lease), current, by.whole, by.Now); err != nil {
		return k.Invalid(current.Name, field.ErrorList{field.Forbidden(field.NewPath("spec"), err.Error())})
	}
	return nil
}
