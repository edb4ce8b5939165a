package namespace_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/httpapi/kinds/namespace"
)

var now = time.Date(2026, 3, 4, 5, 6, 7, 0, time.UTC)

// made is a Namespace as it is stored.
func made(change func(*corev1.Namespace)) *corev1.Namespace {
	n := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "ns", UID: "u", ResourceVersion: "7", CreationTimestamp: metav1.NewTime(now)}}
	namespace.PrepareCreate(n)
	if change != nil {
		change(n)
	}
	return n
}

func TestTheFirstDeleteMakesANamespaceTerminating(t *testing.T) {
	foreground := metav1.DeletePropagationForeground
	current := made(func(n *corev1.Namespace) { n.Finalizers = []string{"example.com/a"} })
	shown, kept := namespace.Delete(current, &metav1.DeleteOptions{PropagationPolicy: &foreground}, now)
	assert.Equal(t, []string{"example.com/a", "foregroundDeletion"}, shown.GetFinalizers())
	assert.Equal(t, []string{"example.com/a"}, kept.GetFinalizers(), "there is no garbage collector to remove the other")
	next := kept.(*corev1.Namespace)
	assert.Equal(t, corev1.NamespaceTerminating, next.Status.Phase)
	assert.Equal(t, now, next.DeletionTimestamp.Time)
	assert.Nil(t, current.DeletionTimestamp, "current is not changed")

	_, kept = namespace.Delete(next, nil, now.Add(time.Hour))
	assert.True(t, namespace.Equal(kept.(*corev1.Namespace), next), "the second changes nothing")

	next.Spec.Finalizers, next.Finalizers = nil, nil
	_, kept = namespace.Delete(next, nil, now)
	assert.Nil(t, kept, "nothing holds it")
}

func TestEachPathChangesItsOwnPart(t *testing.T) {
	sent := func() *corev1.Namespace {
		return made(func(n *corev1.Namespace) {
			n.Spec.Finalizers = []corev1.FinalizerName{"example.com/a"}
			n.Status.Conditions = []corev1.NamespaceCondition{{Type: "Some"}}
		})
	}
	for name, c := range map[string]struct {
		prepare      func(next, current *corev1.Namespace, now time.Time)
		spec, status bool // whether the update may change it
	}{
		"namespace": {namespace.PrepareUpdate, false, false},
		"status":    {namespace.PrepareStatus, false, true},
		"finalize":  {namespace.PrepareFinalize, true, false},
		"any":       {namespace.PrepareAny, true, true},
	} {
		next, current := sent(), made(nil)
		c.prepare(next, current, now)
		assert.Equal(t, c.spec, next.Spec.Finalizers[0] == "example.com/a", name)
		assert.Equal(t, c.status, len(next.Status.Conditions) == 1, name)
	}
}

func TestAnImpliedNamespaceIsMadeByItsFirstUpdate(t *testing.T) {
	current := namespace.Implied("default")
	current.ResourceVersion = "7"
	next := current.DeepCopy()
	namespace.PrepareUpdate(next, current, now)
	assert.Equal(t, now, next.CreationTimestamp.Time)
	assert.Empty(t, namespace.ValidateUpdate(next, current))
	assert.Equal(t, current.UID, namespace.Implied("default").UID)
	assert.NotEqual(t, current.UID, namespace.Implied("other").UID)
}

func TestValidateNamespaces(t *testing.T) {
	for message, change := range map[string]func(*corev1.Namespace){
		"":                                   nil,
		"metadata.name":                      func(n *corev1.Namespace) { n.Name = "a.b" },
		"metadata.namespace":                 func(n *corev1.Namespace) { n.Namespace = "other" },
		"spec.finalizers[0]":                 func(n *corev1.Namespace) { n.Spec.Finalizers = []corev1.FinalizerName{"plain"} },
		"metadata.labels":                    func(n *corev1.Namespace) { n.Labels["a b"] = "" },
		"may only be 'Active' if":            func(n *corev1.Namespace) { n.Status.Phase = corev1.NamespaceTerminating },
		"may only be 'Terminating' if":       func(n *corev1.Namespace) { n.DeletionTimestamp = &metav1.Time{Time: now} },
		"must be no more than 63 characters": func(n *corev1.Namespace) { n.Name = string(make([]byte, 64)) },
	} {
		next := made(change)
		found := append(namespace.ValidateCreate(next), namespace.ValidateStatus(next, next)...)
		if message == "" {
			require.Empty(t, found)
			continue
		}
		require.NotEmpty(t, found, message)
		assert.Contains(t, found.ToAggregate().Error(), message)
	}
}
