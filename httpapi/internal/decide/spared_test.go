package decide

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	coordinationv1beta1 "k8s.io/api/coordination/v1beta1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/fill"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
)

func spared(t *testing.T, resource string, current, next object.Object) bool {
	before, err := current.Marshal()
	require.NoError(t, err)
	after, err := next.Marshal()
	require.NoError(t, err)
	require.Greater(t, len(after), len(before))
	return Spared(&fsm.Object{Data: before}, &fsm.Command{Op: fsm.OpUpdate, Key: fsm.Key{Resource: resource}, Object: after})
}

func TestAFullStoreSparesWhatHoldersWrite(t *testing.T) {
	type lease = coordinationv1.Lease
	early, late := &metav1.MicroTime{Time: time.Unix(1e9, 0)}, &metav1.MicroTime{Time: time.Unix(1e9, 9e8)}
	entry := func(manager, fields string) metav1.ManagedFieldsEntry {
		return metav1.ManagedFieldsEntry{Manager: manager, Operation: "Update", APIVersion: "coordination.k8s.io/v1",
			Time: &metav1.Time{Time: early.Time}, FieldsType: "FieldsV1", FieldsV1: metav1.NewFieldsV1(fields)}
	}
	long := func(n int) *string { return new(strings.Repeat("x", n)) }
	metadata := `{"f:metadata":{"f:annotations":{"f:` + *long(3000) + `":{}}}`
	plain := func(*lease) {}
	large := func(l *lease) {
		l.Annotations = map[string]string{"a": *long(100_000)}
		l.ManagedFields = []metav1.ManagedFieldsEntry{entry("first", metadata+`,"f:spec":{"f:renewTime":{}}}`)}
	}
	takeOver := func(l *lease) {
		l.Spec = coordinationv1.LeaseSpec{HolderIdentity: long(253), AcquireTime: late, RenewTime: late, LeaseTransitions: new(int32(1)), LeaseDurationSeconds: new(int32(15))}
		if len(l.ManagedFields) > 0 {
			l.ManagedFields[0] = entry("first", metadata+"}")
		}
		l.ManagedFields = append(l.ManagedFields, entry(*long(128), `{"f:spec":{"f:acquireTime":{},"f:holderIdentity":{},"f:leaseDurationSeconds":{},"f:leaseTransitions":{},"f:renewTime":{}}}`))
	}
	annotate := func(size int, at *metav1.MicroTime) func(*lease) {
		return func(l *lease) { l.Annotations, l.Spec.RenewTime = map[string]string{"a": *long(size)}, at }
	}
	holder := func(size int) func(*lease) { return func(l *lease) { l.Spec.HolderIdentity = long(size) } }
	for name, c := range map[string]struct {
		before, change func(*lease)
		want           bool
	}{
		"takeover":                   {plain, takeOver, true},
		"takeover of a large Lease":  {large, takeOver, true},
		"renewal by a huge holder":   {holder(5000), func(l *lease) { l.Spec.RenewTime = late }, true},
		"renewal with an annotation": {plain, annotate(100, late), true},
		"deletion": {large, func(l *lease) {
			l.DeletionTimestamp, l.DeletionGracePeriodSeconds = &metav1.Time{Time: late.Time}, new(int64)
			l.Finalizers = []string{metav1.FinalizerDeleteDependents}
		}, true},
		"annotation":                      {plain, annotate(1, early), false},
		"one more byte with each renewal": {annotate(renewedBytes, early), annotate(renewedBytes+1, late), false},
		"huge holder":                     {plain, holder(1500), false},
		"one more byte of the holder":     {holder(holderBytes), holder(holderBytes + 1), false},
		"finalizer":                       {large, func(l *lease) { l.Finalizers = []string{"a/b"} }, false},
	} {
		current := &lease{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "a"}, Spec: coordinationv1.LeaseSpec{RenewTime: early}}
		c.before(current)
		next := current.DeepCopy()
		c.change(next)
		assert.Equal(t, c.want, spared(t, "leases", current, next), name)
	}

	assert.True(t, spared(t, "leasecandidates", &coordinationv1beta1.LeaseCandidate{},
		&coordinationv1beta1.LeaseCandidate{Spec: coordinationv1beta1.LeaseCandidateSpec{PingTime: early, RenewTime: late}}))
	assert.True(t, spared(t, "namespaces", &corev1.Namespace{}, &corev1.Namespace{Status: corev1.NamespaceStatus{Phase: corev1.NamespaceTerminating}}))
	assert.False(t, spared(t, "events", &corev1.Event{}, &corev1.Event{Message: "more"}))
}

// weigh lists the strings of a Lease's spec. One that it misses could grow past the quota, a step at a time.
func TestAFullStoreCountsEveryString(t *testing.T) {
	for path, next := range fill.Longer[coordinationv1.Lease](holderBytes + 1) {
		assert.False(t, spared(t, "leases", fill.Full[coordinationv1.Lease](), next), path)
	}
	for path, next := range fill.Longer[coordinationv1beta1.LeaseCandidate](holderBytes + 1) {
		assert.False(t, spared(t, "leasecandidates", fill.Full[coordinationv1beta1.LeaseCandidate](), next), path)
	}
}
