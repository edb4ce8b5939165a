package e2e

import (
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// identities returns the holders of the nodes' identity Leases by name, as node k reports them, or nil if it does not answer.
func (c *cluster) identities(t *testing.T, k int) map[string]string {
	list, err := c.leases(t, k, "kube-system").List(t.Context(), metav1.ListOptions{LabelSelector: "apiserver.kubernetes.io/identity=leasehold"})
	if err != nil {
		return nil
	}
	holders := make(map[string]string)
	for _, lease := range list.Items {
		holders[lease.Name] = *lease.Spec.HolderIdentity
	}
	return holders
}

// Each node has one identity Lease. It outlives the process, and the next process of the same node takes it over.
func TestEachNodePublishesItself(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	require.Eventually(t, func() bool { return len(c.identities(t, 1)) == 3 }, patience, 100*time.Millisecond)
	before := c.identities(t, 2)
	for name, holder := range before {
		assert.Contains(t, holder, name+"_")
	}

	leader, follower := c.leader()
	c.kill(leader)
	c.restart(leader)
	c.signal(follower, syscall.SIGTERM)
	require.Eventually(t, func() bool { return c.tryRestart(follower) == nil }, patience, 100*time.Millisecond)
	require.Eventually(t, func() bool {
		after, renewed := c.identities(t, 6-leader-follower), 0
		for name, holder := range after {
			if holder != before[name] {
				renewed++
			}
		}
		return len(after) == 3 && renewed == 2
	}, patience, 100*time.Millisecond, "two nodes began anew")
}

func TestANodeThatIsToldNotToDoesNotPublishItself(t *testing.T) {
	t.Parallel()
	c := startCluster(t, unpublished)
	only, err := c.leases(t, 1, "default").Create(t.Context(), &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Name: "only"}}, metav1.CreateOptions{})
	require.NoError(t, err)
	list, err := c.leases(t, 1, "").List(t.Context(), metav1.ListOptions{})
	require.NoError(t, err)
	require.Len(t, list.Items, 1)
	assert.Equal(t, only.ResourceVersion, list.ResourceVersion, "nothing else was written")
}
