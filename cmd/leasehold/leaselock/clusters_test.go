//go:build go1.25

package leaselock_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

// These tests check docs/develop/two-servers.md. Each replica has its own Kubernetes cluster, and all share Leasehold.

func (w *world) inOwnCluster(id string) *replica {
	r := w.replica(id, advised(w.t)[0])
	r.from.server = &server{}
	return r
}

func TestOnlyBothFailsOverWhenTheLeadersClusterFails(t *testing.T) {
	for leader, lock := range map[string]kind{"a": newAlone, "b": both} {
		for _, outage := range []fault{silent, refused, readOnly} {
			simulate(t, func(w *world) {
				a := w.inOwnCluster("a").run(lock)
				w.after(time.Second)
				w.inOwnCluster("b").run(lock)
				assert.Equal(t, []string{"a"}, w.after(time.Minute))
				a.from.set(outage)
				assert.Equal(t, []string{leader}, w.after(50*time.Second))
				assert.Empty(t, w.overlaps)
			})
		}
	}
}

func TestReplicaWithoutItsClusterLeavesAFreeLeaseToOthers(t *testing.T) {
	for _, outage := range []fault{silent, refused} {
		simulate(t, func(w *world) {
			a := w.inOwnCluster("a")
			a.from.set(outage)
			a.run(both)
			assert.Empty(t, w.after(time.Minute))
			w.inOwnCluster("b").run(both)
			assert.Equal(t, []string{"b"}, w.after(time.Second))
		})
	}
}
