package relay

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/media"
)

const defaultNamespace = "/registry/namespaces/default"

func TestStartRefusesAMainEtcdWhoseLeasesAreElsewhere(t *testing.T) {
	w := newWorld(t, options{})
	w.put("/registry/namespaces/kube-system", "a namespace")
	w.refused("names a separate etcd for Leases", "start")
	w.putLease("kube-system/apiserver-one", "from before the shard")
	w.refused("names a separate etcd for Leases", "start")
	assert.Empty(t, w.stored("/registry/leasehold/"))
	w.delete("/registry/namespaces/kube-system")
	w.delete(defaultNamespace)
	w.delete(leases + "kube-system/apiserver-one")
	w.must("start", "--force") // as for a restored shard whose sealed Leases were deleted
}

func TestLeasesMoveFromAShardAndBackToIt(t *testing.T) {
	w := newWorld(t, options{})
	w.delete(defaultNamespace)
	w.putLease("default/job", "first")
	w.refused("no Lease was renewed", "start")
	stop := w.apiServer("one", w.direct)
	w.must("start")
	stop()
	w.apiServer("one", w.via)
	w.must("cut")
	w.writeLease("default/job", "second")
	w.must("back")
	assert.Equal(t, leaseValue("default/job", "second"), w.stored(leases)["default/job"])
}

func (w *world) adopt(ctx context.Context, number int) error {
	return w.nodes[number-1].Load().mover.Adopt(ctx)
}

func TestANewClusterStartsInLeaseholdAndGoesBackLive(t *testing.T) {
	w := newWorld(t, options{})
	w.delete(defaultNamespace)
	var lost atomic.Bool
	w.intercept(func(_ int, request any, send func() error) error {
		if txn, ok := request.(*pb.TxnRequest); ok && txn.Success[0].GetRequestPut() != nil && !lost.Swap(true) {
			_ = send()
			return cluster.ErrUnavailable // the gate is written, and its response is lost
		}
		return send()
	})
	var connecting sync.WaitGroup
	for number := 1; number <= 3; number++ {
		connecting.Go(func() { assert.NoError(t, w.adopt(t.Context(), number)) })
	}
	connecting.Wait()
	require.True(t, lost.Load())

	w.put(defaultNamespace, "a namespace")
	w.writeLease("default/job", "first")
	assert.Empty(t, w.stored(leases))
	require.NoError(t, w.awaitStatus("next: nothing; the Leases are already in Leasehold. To roll back, run `leasehold move back`"))
	w.must("back")
	assert.Equal(t, leaseValue("default/job", "first"), w.stored(leases)["default/job"])
}

func TestOnlyAnEmptyEtcdIsTakenForANewCluster(t *testing.T) {
	w := newWorld(t, options{})
	w.delete(defaultNamespace)
	for key, value := range map[string]string{defaultNamespace: "a", "/other/leases/a/b": "a", gateKey: "closed 1 ANOTHER"} {
		w.put(key, value)
		require.NoError(t, w.adopt(t.Context(), 1))
		_, err := w.via.Get(t.Context(), leases+"default/a")
		assert.ErrorContains(t, err, "run `leasehold move start`", key)
		w.delete(key)
	}
	w.blind.Store(1)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	assert.Error(t, w.adopt(ctx, 1), "kube-apiserver must not start before this is decided")
	assert.Equal(t, fsm.Move{}, w.record())
}

func TestTheLeaderReportsAKubeAPIServerThatStopsRenewing(t *testing.T) {
	w := owning(t, options{})
	renew := func(host string, ago time.Duration) {
		lease := coordinationv1.Lease{ObjectMeta: metaOf("kube-system/apiserver-" + host)}
		lease.Labels["apiserver.kubernetes.io/identity"], lease.Spec.RenewTime = "kube-apiserver", new(metav1.NewMicroTime(time.Now().Add(-ago)))
		data, err := lease.Marshal()
		require.NoError(t, err)
		require.NoError(t, write(t.Context(), w.via, leases+"kube-system/"+lease.Name, string(media.AppendEnveloped(nil, "coordination.k8s.io/v1", "Lease", data))))
	}
	renew("cut-off", time.Hour)
	renew("healthy", 0)
	w.state()
	mover := w.nodes[w.Leader()-1].Load().mover
	warnings := strings.Join(mover.SilentServers(), "\n")
	assert.Contains(t, warnings, `the kube-apiserver on "cut-off" has not renewed its identity Lease for 1h0m`)
	assert.NotContains(t, warnings, "healthy")

	registry := prometheus.NewRegistry()
	require.NoError(t, registry.Register(mover))
	families, err := registry.Gather()
	require.NoError(t, err)
	require.Equal(t, "leasehold_kube_apiserver_lease_age_seconds", families[0].GetName())
	assert.Equal(t, "cut-off", families[0].Metric[0].Label[0].GetValue())
	assert.GreaterOrEqual(t, families[0].Metric[0].Gauge.GetValue(), 3600.0)
}
