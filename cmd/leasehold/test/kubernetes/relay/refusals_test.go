package relay

import (
	"bytes"
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/etcd"
)

// restored returns a state with one Lease at a revision, as after from-etcd and restore.
func restored(t *testing.T, revision uint64) *fsm.State {
	object, err := etcd.NewKeyspace("").Decode([]byte(leases+"default/own"), []byte(leaseValue("default/own", "a")))
	require.NoError(t, err)
	object.Revision, object.Created = 2, 2
	var dump bytes.Buffer
	require.NoError(t, fsm.Dump(&dump, fsm.New(fsm.Options{}).State().With(object), revision, 0, 0))
	state, err := fsm.Load(&dump)
	require.NoError(t, err)
	return state.With(&fsm.Object{Key: fsm.Key{Resource: "cluster", Name: "id"}, UID: "RESTORED", Revision: revision, Created: revision, Data: []byte("x")})
}

func TestStartRefusesAndChangesNothing(t *testing.T) {
	w := newWorld(t, options{})
	assert.Contains(t, w.must("status"), "next: run `leasehold move start`")
	w.refused("no migration is in progress", "cut")
	w.refused("Leasehold stores no Leases", "back")

	w.put(leases+"default/secret", "k8s:enc:aescbc:v1:key:")
	w.refused("must not be encrypted", "start")
	w.delete(leases + "default/secret")

	w.put(gateKey, "open 1 ANOTHER")
	w.refused("which this cluster", "start")
	w.must("finish")
	assert.Equal(t, "open 1 ANOTHER", w.stored(gateKey)[""])
	w.delete(gateKey)

	down := w.Follower()
	w.kill(down)
	w.refused("is not responding", "start")
	w.restart(down)

	w.delete("/registry/namespaces/default")
	w.refused("not the cluster's main etcd", "start")

	assert.Empty(t, w.stored("/registry/leasehold/"))
	assert.EqualValues(t, fsm.LevelFirst, w.Node(w.Leader()).Status().Level)
}

func TestStartRefusesWhileANodeLacksTheMainEtcd(t *testing.T) {
	w := newWorld(t, options{unconfigured: 3})
	w.refused("node-3: it lacks --move-etcd-endpoints", "start")
	assert.Contains(t, w.must("status"), "next: fix node-3")
}

func TestStartRefusesOnlyAnEtcdThatItCouldCrash(t *testing.T) {
	t.Parallel()
	t.Run("3.5.6", func(t *testing.T) {
		w := newWorld(t, options{etcdVersion: "3.5.6"})
		w.refused(`it has version "3.5.6"`, "start", "--force")
		assert.Empty(t, w.stored("/registry/leasehold/"))
	})
	t.Run("3.5.16", func(t *testing.T) { newWorld(t, options{etcdVersion: "3.5.16"}).must("start") })
	t.Run("only root may ask", func(t *testing.T) {
		w := newWorld(t, options{})
		deny := hook(func(_ int, request any, send func() error) error {
			if _, ok := request.(*pb.StatusRequest); ok {
				return rpctypes.ErrGRPCPermissionDenied
			}
			return send()
		})
		w.hook.Store(&deny)
		w.must("start")
	})
}

func TestStartRefusesNodesWithDifferentPrefixes(t *testing.T) {
	newWorld(t, options{otherPrefix: 3}).refused("node-3: it uses /other/leasehold/gate", "start")
}

func TestALeaseOfItsOwnDoesNotMakeLeaseholdTheClustersStore(t *testing.T) {
	w := newWorld(t, options{})
	trial := fsm.Key{Resource: "leases", Namespace: "kube-system", Name: "apiserver-of-a-node"}
	_, err := w.Node(1).Propose(t.Context(), fsm.Command{Op: fsm.OpCreate, Key: trial, UID: "u", Object: []byte{}})
	require.NoError(t, err)
	_, err = w.via.Get(t.Context(), leases+"default/a")
	assert.ErrorContains(t, err, "run `leasehold move start`")
	w.refused("of its own, such as", "start")
	w.refused("no migration is in progress", "cut")
}

func TestCutWaitsForEveryKubeAPIServerAndNode(t *testing.T) {
	w := newWorld(t, options{})
	w.putLease("kube-system/apiserver-retired", "0")
	stop := w.apiServer("two", w.direct)
	w.must("start")
	w.apiServer("one", w.via)
	w.refused(`on "two" still writes to the main etcd directly`, "cut", "--gone", "retired,two")
	require.NoError(t, w.awaitStatus(`next: restart the kube-apiserver on "retired", on "two" with --etcd-servers-overrides`))
	stop()
	w.apiServer("two", w.via)
	w.refused(`on "retired" has not renewed`, "cut")
	w.refused(`"retried" is neither the host name nor the identity Lease name`, "cut", "--gone", "retried")
	w.refused("still writes through Leasehold", "finish")

	w.kill(w.Follower())
	w.refused("is not responding", "cut", "--gone", "retired")
	w.must("cut", "--gone", "apiserver-retired", "--force")
	w.refused("run `leasehold move back` first", "finish")
	w.refused("is not responding", "back")
	w.must("back", "--force")
}

func TestCutRefusesWhileNobodyUsesTheRelay(t *testing.T) {
	w := newWorld(t, options{})
	w.must("start")
	w.refused("no kube-apiserver has written through Leasehold", "cut")
}

func TestCutRefusesLeasesAboveTheQuota(t *testing.T) {
	relaying(t, options{quota: 1000}).refused("--quota-bytes", "cut")
}

func TestBackRefusesAWatchCacheAndADirectWriter(t *testing.T) {
	w := owning(t, options{})
	ctx, cancel := context.WithCancel(t.Context())
	<-w.via.Watch(ctx, leases, clientv3.WithPrefix(), clientv3.WithProgressNotify(), clientv3.WithCreatedNotify())
	w.refused("--watch-cache-sizes=leases.coordination.k8s.io#0", "back")
	cancel()

	stop := w.apiServer("stray", w.direct)
	assert.Error(t, w.awaitStatus(`ALARM: a kube-apiserver on "stray" writes Leases to the main etcd`))
	w.refused("two clients can hold one Lease", "back")
	stop()
	require.NoError(t, w.awaitStatus("next: nothing; the Leases are already in Leasehold"))
	w.must("back")
	assert.NotContains(t, w.stored(leases), "kube-system/apiserver-stray")
}

func TestBackRefusesALeaderWithoutTheMainEtcd(t *testing.T) {
	w := owning(t, options{})
	w.options.unconfigured = 3
	w.unserve(3)
	w.serve(3)
	w.Eventually(func() error { _, err := w.Node(1).TransferLeadership(t.Context(), "node-3"); return err })
	w.refused("the leader node-3 was started without --move-etcd-endpoints", "back", "--force")
}

func TestCutWritesNoNewGateWhileAKubeAPIServerUsesTheMainEtcd(t *testing.T) {
	w := owning(t, options{})
	w.delete(gateKey)
	w.apiServer("one", w.direct)
	assert.Error(t, w.awaitStatus("two clients can hold one Lease"))
	w.refused("two clients can hold one Lease", "cut")
	assert.Empty(t, w.stored(gateKey))
}

func TestLeasesThatCameByABackupGoBackLive(t *testing.T) {
	w := newWorld(t, options{seed: restored(t, 1e9)})
	w.refused("Leases or LeaseCandidates of its own", "start")
	w.putLease("default/deleted", "since the backup")
	c := w.count(2)
	require.NoError(t, write(t.Context(), w.via, "/registry/leasecandidates/default/c", candidateValue("default/c", "1")))

	w.put(gateKey, "open 2 ANOTHER")
	assert.Error(t, w.awaitStatus("After a restore"), "the backup is older than a way back")
	w.put(gateKey, "closed 1 ANOTHER")
	w.refused("etcdctl del "+gateKey, "back")
	w.delete(gateKey)
	require.NoError(t, w.awaitStatus("next: nothing; the Leases are already in Leasehold. To roll back, run `leasehold move back`"))
	w.must("back")
	w.awaitWrites(c)
	c.stop()
	w.must("finish")

	assert.Zero(t, c.failed.Load())
	stored := w.stored(leases)
	assert.Equal(t, leaseValue("default/own", "a"), stored["default/own"])
	assert.NotContains(t, stored, "default/deleted")
	assert.Len(t, w.stored("/registry/leasecandidates/"), 1, "the cluster has kept its LeaseCandidates in Leasehold")
}

func TestBackRefusesRevisionsThatAreNearEachOther(t *testing.T) {
	w := newWorld(t, options{seed: restored(t, 5000)})
	w.refused("the same resourceVersion could be used twice", "back")
	assert.Empty(t, w.stored("/registry/leasehold/"))
}
