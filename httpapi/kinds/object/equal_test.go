package object_test

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"
	corev1 "k8s.io/api/core/v1"

	"github.com/leasehold/leasehold/httpapi/internal/fill"
	"github.com/leasehold/leasehold/httpapi/kinds/candidate"
	"github.com/leasehold/leasehold/httpapi/kinds/event"
	"github.com/leasehold/leasehold/httpapi/kinds/lease"
	"github.com/leasehold/leasehold/httpapi/kinds/namespace"
)

// If a kind's Equal misses a field, writes of that field are lost as no-ops.
func TestEqualOfEachKindSeesEveryField(t *testing.T) {
	seesEveryField(t, lease.Equal)
	seesEveryField(t, candidate.Equal)
	seesEveryField(t, namespace.Equal)
	seesEveryField(t, func(next, current *corev1.Event) bool { return event.Equal(next, current) })
}

func seesEveryField[T any](t *testing.T, equal func(next, current *T) bool) {
	ignored := regexp.MustCompile(`^ObjectMeta\.(ResourceVersion|ManagedFields\.\d\.Time) `)
	full := fill.Full[T]()
	assert.True(t, equal(fill.Full[T](), full), "%T", full)
	for name, variant := range fill.Variants[T]() {
		assert.Equal(t, ignored.MatchString(name), equal(variant, full), "%T: %s", full, name)
		assert.Equal(t, ignored.MatchString(name), equal(full, variant), "%T: %s", full, name)
	}
}
