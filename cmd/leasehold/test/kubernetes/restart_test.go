package kubernetes

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func (c *cluster) nodeRestartsLoseNoWrite(t *testing.T) {
	w := c.startWriters(t)
	for k := 1; k <= nodes; k++ {
		c.leasehold.restart(t, k)
		w.awaitProgress(t)
	}
	w.check(t)
}

func (c *cluster) nodeKillsLoseNoWrite(t *testing.T) {
	w := c.startWriters(t)
	for k := 1; k <= nodes; k++ {
		c.leasehold.kill(t, k)
		w.awaitProgress(t)
		c.leasehold.restart(t, k)
		w.awaitProgress(t)
	}
	w.check(t)
}

func (c *cluster) apiserverRestartsWithItsLeases(t *testing.T) {
	kube, direct := c.leases(t)
	namespace := create(t, kube, "before").Namespace
	create(t, kube, "deleted")
	open := startInformer(t, kube)

	c.kube.stop()
	create(t, direct, "during")
	require.NoError(t, direct.Delete(t.Context(), "deleted", metav1.DeleteOptions{}))
	var early sync.WaitGroup
	t.Cleanup(early.Wait)
	early.Go(func() {
		assert.Equal(t, []string{"before", "during"}, c.firstList(t.Context(), namespace), "the first answer")
	})
	c.kube.start(t, c.flags(t))
	c.awaitJoined(t)
	early.Wait()

	create(t, kube, "later")
	assert.Equal(t, []string{"before", "during", "later"}, names(list(t, kube, metav1.ListOptions{})))
	open.awaitCurrent(t)
}

// firstList returns the names in the first list that a starting kube-apiserver answers, whether it is ready or not.
func (c *cluster) firstList(ctx context.Context, namespace string) []string {
	var listed coordinationv1.LeaseList
	for pace := time.Tick(10 * time.Millisecond); ctx.Err() == nil; <-pace {
		if c.kube.CoordinationV1().RESTClient().Get().Namespace(namespace).Resource("leases").MaxRetries(0).Do(ctx).Into(&listed) == nil {
			break
		}
	}
	return names(&listed)
}
