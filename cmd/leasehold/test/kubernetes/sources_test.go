package kubernetes

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestANewClusterNeedsNoMoveAndGoesBackLive(t *testing.T) {
	t.Parallel() // it mostly waits
	p := startControlPlane(t, built.apiserver, 1, "--unsafe-no-fsync")
	kube := p.servers[0]
	kube.start(t, p.flags(t, withoutCache))
	leases := kube.CoordinationV1().Leases(kube.namespace(t))
	create(t, leases, "job")
	inLeasehold := contents(t, leases)

	p.leasehold.move(t, "back", "--settle", "1s")
	kube.stop()
	kube.start(t, p.flags(t, toEtcd))
	assert.Equal(t, inLeasehold, contents(t, leases))
}

func TestLeasesMoveOnlyFromTheShardThatHasThem(t *testing.T) {
	t.Parallel()
	p, shard := startControlPlane(t, built.apiserver, 1, "--unsafe-no-fsync"), newMainEtcd(t)
	kube, l := p.servers[0], p.leasehold
	shard.start(t)
	kube.start(t, p.flags(t, toEtcd)) // leaves old Leases in the main etcd
	kube.stop()
	// kube-apiserver uses no TLS for an override with http://.
	toShard := append(p.flags(t, toEtcd), "--etcd-servers-overrides=coordination.k8s.io/leases#"+shard.url)
	kube.start(t, toShard)
	leases := kube.CoordinationV1().Leases(kube.namespace(t))
	create(t, leases, "job")
	out, err := try(t, "leasehold", l.moveArgs("start")...)
	require.Error(t, err)
	assert.Contains(t, out, "names a separate etcd for Leases")

	l.stop()
	l.serveFlags = []string{"--move-etcd-endpoints", shard.url}
	l.start(t)
	l.move(t, "start")
	kube.stop()
	kube.start(t, p.flags(t, withoutCache))
	l.move(t, "cut")
	_, err = setHolder(t.Context(), leases, "job", "in Leasehold")
	require.NoError(t, err)
	inLeasehold := contents(t, leases)

	l.move(t, "back", "--settle", "1s")
	kube.stop()
	kube.start(t, toShard)
	assert.Equal(t, inLeasehold, contents(t, leases))
}

func TestASealedEtcdNamesLeaseholdAndRecoversWithEtcdctl(t *testing.T) {
	inBothReleases(t, func(t *testing.T, r release) {
		t.Parallel()
		p := startControlPlane(t, r.apiserver, 1, "--unsafe-no-fsync")
		kube, l := p.servers[0], p.leasehold
		kube.start(t, p.flags(t, toEtcd))
		leases := kube.CoordinationV1().Leases(kube.namespace(t))
		create(t, leases, "job")
		l.move(t, "start")
		kube.stop()
		kube.start(t, p.flags(t, toLeasehold))
		l.move(t, "cut")
		kube.stop()
		l.stop()

		kube.launch(t, p.flags(t, toEtcd)) // whether it becomes ready depends on its version
		kube.awaitPath(t, "/api/v1/namespaces/kube-system")
		_, err := leases.Get(t.Context(), "job", metav1.GetOptions{})
		require.ErrorContains(t, err, "moved to Leasehold")
		require.ErrorContains(t, err, "etcdctl del --prefix /registry/leases/")
		run(t, "etcdctl", append(p.etcd.clientFlags("--"), "del", "--prefix", "/registry/leases/")...)
		kube.awaitPath(t, "/readyz")
		create(t, leases, "job")
	})
}
