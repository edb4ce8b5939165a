package fieldmanager

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	coordinationv1beta1 "k8s.io/api/coordination/v1beta1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/httpapi/internal/fill"
	"github.com/leasehold/leasehold/httpapi/kinds/candidate"
	"github.com/leasehold/leasehold/httpapi/kinds/lease"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
)

// An object with a field that the OpenAPI descriptions lack gets no managedFields, and cannot be applied.
func TestTheSchemasHaveEveryField(t *testing.T) {
	tracks := func(kind object.Kind, o object.Object) {
		m, err := New(kind)
		require.NoError(t, err)
		o.SetManagedFields(nil)
		_, err = m.general.Update(kind.New(), o, "me")
		assert.NoError(t, err, "%s: run go generate ./httpapi/discovery", kind.GroupVersionKind)
	}
	tracks(lease.Kind, fill.Full[coordinationv1.Lease]())
	for _, version := range candidate.Versions {
		tracks(candidate.Kind(version), fill.Full[coordinationv1beta1.LeaseCandidate]())
	}
}

// If renewals misses a field, a renewal that also writes that field does not become its owner.
func TestRenewalsSeeEveryField(t *testing.T) {
	m, err := New(lease.Kind)
	require.NoError(t, err)
	renew := func(name string, current, next *coordinationv1.Lease) (answered bool) {
		current, next = current.DeepCopy(), next.DeepCopy()
		current.ManagedFields, next.ManagedFields = []metav1.ManagedFieldsEntry{{
			Manager: "me", Operation: "Update", APIVersion: leaseVersion, Time: moment(testNow.Add(-time.Hour)),
			FieldsType: "FieldsV1", FieldsV1: metav1.NewFieldsV1(`{"f:spec":{"f:renewTime":{}}}`),
		}}, nil
		next.Spec.RenewTime = &metav1.MicroTime{Time: testNow}
		quick := next.DeepCopy()
		if !m.renewals.answer(current, quick, "me", testNow) {
			return false
		}
		m.update(current, next, "me", testNow)
		require.Equal(t, next, quick, name)
		return true
	}
	full := fill.Full[coordinationv1.Lease]()
	require.True(t, renew("full", full, full))
	for name, variant := range fill.Variants[coordinationv1.Lease]() {
		renew("to "+name, full, variant)
		renew("from "+name, variant, full)
	}
}
