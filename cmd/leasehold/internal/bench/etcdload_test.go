package bench

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/httpapi/etcd"
)

func serveEtcd(t *testing.T, config etcd.Config) Etcd {
	nodes := clustertest.New(t, 1, clustertest.Options{})
	nodes.WaitReady()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	server, served := etcd.New(config, nodes.Node(1)), make(chan error)
	go func() { served <- server.Serve(listener) }()
	t.Cleanup(func() {
		server.Shutdown(context.Background())
		assert.NoError(t, <-served)
	})
	return Etcd{Endpoints: []string{"http://" + listener.Addr().String()}, Prefix: registryPrefix}
}

func preparedLoad(t *testing.T, server Etcd, mode string, leases int) *etcdLoad {
	load, err := newEtcdLoad(server, Spec{Mode: mode, Workers: 1, Leases: leases})
	require.NoError(t, err)
	require.NoError(t, load.prepare(t.Context()))
	return load
}

func TestAnInterruptedEtcdLoadRemovesItsKeysAndNoOthers(t *testing.T) {
	server := serveEtcd(t, etcd.Config{})
	load, other := preparedLoad(t, server, "etcd-renew", 5), preparedLoad(t, server, "etcd-list", 5)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	require.NoError(t, load.close(ended))
	assert.EqualError(t, load.list(t.Context(), other.client(0)), "the list returned 0 Leases, expected 5")
	assert.NoError(t, other.operate(t.Context(), 0, time.Now()))
	assert.NoError(t, other.close(t.Context()))
}

func TestKeysAreHiddenFromKubernetesWhereTheServerTakesAnyKey(t *testing.T) {
	load := preparedLoad(t, serveEtcd(t, etcd.Config{Opaque: true}), "etcd-list", 1)
	assert.Regexp(t, "^/lh-bench/", load.directory)
	assert.NoError(t, load.close(t.Context()))
}

func TestAFailedComparisonIsAnErrorAndTheNextRenewalSucceeds(t *testing.T) {
	load := preparedLoad(t, serveEtcd(t, etcd.Config{}), "etcd-renew", 1)
	stale := load.revisions[0]
	require.NoError(t, load.operate(t.Context(), 0, time.Unix(1, 0)))
	load.revisions[0] = stale
	assert.ErrorIs(t, load.operate(t.Context(), 0, time.Unix(2, 0)), errConflict)
	assert.NoError(t, load.operate(t.Context(), 0, time.Unix(3, 0)))
	assert.NoError(t, load.close(t.Context()))
}
