package kubernetes

import (
	"path/filepath"
	"strconv"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestAnOpenInformerFollowsAMoveFromEtcdAndBack(t *testing.T) {
	inBothModes(t, func(t *testing.T, c *cluster) {
		c.kube.start(t, c.proxyFlags(t))
		kube, direct := c.leases(t)
		create(t, kube, "changed")
		create(t, kube, "deleted")
		for i := range 1500 { // takes etcd's revision beyond that of a new Leasehold
			_, err := setHolder(t.Context(), kube, "changed", strconv.Itoa(i))
			require.NoError(t, err)
		}
		open, inEtcd := startInformer(t, kube), contents(t, kube)

		c.moveToLeasehold(t)
		assert.Equal(t, inEtcd, contents(t, kube))
		assert.Equal(t, inEtcd, contents(t, direct))
		create(t, direct, "added")
		_, err := setHolder(t.Context(), kube, "changed", "in Leasehold")
		require.NoError(t, err)
		require.NoError(t, kube.Delete(t.Context(), "deleted", metav1.DeleteOptions{}))
		open.awaitCurrent(t)
		inLeasehold := contents(t, direct)

		c.moveToEtcd(t, list(t, direct, metav1.ListOptions{}).ResourceVersion)
		assert.Equal(t, inLeasehold, contents(t, kube))
		create(t, kube, "back")
		open.awaitCurrent(t)
	})
}

// moveToLeasehold restarts kube-apiserver in either mode: a change of an APIService does not end the open watches.
func (c *cluster) moveToLeasehold(t *testing.T) {
	c.leasehold.stop()
	if c.mode == aggregated {
		c.apply(t, readFile(t, c.leasehold.path("aggregated.yaml")))
	}
	c.kube.stop()
	backup := filepath.Join(t.TempDir(), "backup")
	run(t, "leasehold", "snapshot", "from-etcd", backup, "--endpoints", c.etcd.url)
	c.leasehold.restore(t, backup)
	c.kube.start(t, c.flags(t))
	c.awaitJoined(t)
}

// moveToEtcd adds Leasehold's revision to etcd's. An open informer would otherwise wait for a revision that does not come.
func (c *cluster) moveToEtcd(t *testing.T, revision string) {
	if c.mode == asEtcd {
		c.kube.stop()
	}
	backup := filepath.Join(t.TempDir(), "backup")
	run(t, "leasehold", "snapshot", "save", backup, "--kubeconfig", c.leasehold.path("kubeconfig"))
	c.leasehold.stop()
	run(t, "leasehold", "snapshot", "to-etcd", backup, "--endpoints", c.etcd.url, "--prune")
	if c.mode == aggregated {
		c.apply(t, run(t, "leasehold", "kubernetes", "manifests", "--undo"))
		c.kube.stop()
	}
	c.etcd.raiseRevision(t, revision)
	c.kube.start(t, c.proxyFlags(t))
}

// contents returns the Leases without their resourceVersions, which a move may change.
func contents(t *testing.T, leases leaseClient) []coordinationv1.Lease {
	items := list(t, leases, metav1.ListOptions{}).Items
	for i := range items {
		items[i].ResourceVersion = ""
	}
	return items
}
