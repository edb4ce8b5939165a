package kubernetes

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Such a cluster has no gate in its main etcd, and Leasehold has no record of a move.
func TestAClusterThatCameByBackupGoesBackLive(t *testing.T) {
	t.Parallel() // it mostly waits
	p := startControlPlane(t, built.apiserver, 1, "--unsafe-no-fsync")
	kube, l := p.servers[0], p.leasehold
	kube.start(t, p.flags(t, toEtcd))
	leases := kube.CoordinationV1().Leases(kube.namespace(t))
	for _, name := range []string{"unchanged", "changed", "deleted"} {
		create(t, leases, name)
	}
	kube.stop()
	l.stop()
	backup := filepath.Join(t.TempDir(), "backup")
	run(t, "leasehold", append([]string{"snapshot", "from-etcd", backup}, p.etcd.clientFlags("--")...)...)
	l.restore(t, backup)

	kube.start(t, p.flags(t, withoutCache))
	open := startInformer(t, leases)
	create(t, leases, "added")
	_, err := setHolder(t.Context(), leases, "changed", "in Leasehold")
	require.NoError(t, err)
	require.NoError(t, leases.Delete(t.Context(), "deleted", metav1.DeleteOptions{}))
	inLeasehold := contents(t, leases)

	l.move(t, "back", "--settle", "1s")
	assert.Equal(t, inLeasehold, contents(t, leases))
	create(t, leases, "relayed")
	open.awaitCurrent(t)
	relayed := contents(t, leases)

	kube.stop()
	kube.start(t, p.flags(t, toEtcd))
	l.move(t, "finish")
	l.stop()
	assert.Equal(t, relayed, contents(t, leases))
	create(t, leases, "back")
	open.awaitCurrent(t)
}
