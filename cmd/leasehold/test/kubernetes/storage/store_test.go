package storage

import (
	"bytes"
	"context"
	"crypto/rand"
	"net"
	"strconv"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/kubernetes"
	"go.uber.org/zap"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/apis/example"
	"k8s.io/apiserver/pkg/storage"
	"k8s.io/apiserver/pkg/storage/etcd3"
	storagetesting "k8s.io/apiserver/pkg/storage/testing"
	"k8s.io/utils/clock"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/etcd"
)

const (
	podPrefix = "/pods/"
	poll      = 10 * time.Millisecond
)

var pods = schema.GroupResource{Resource: "pods"}

func newPod() runtime.Object     { return &example.Pod{} }
func newPodList() runtime.Object { return &example.PodList{} }

// store is kube-apiserver's storage of Pods on a node of its own, with the hooks that the tests ask for.
type store struct {
	storage.Interface
	*transformer
	codec  *codec
	cached bool   // Interface is the watch cache
	prefix string // as --etcd-prefix

	node   *cluster.Node
	client *kubernetes.Client // for the hooks: its calls are not recorded
	reads  *storagetesting.KVRecorder
	lists  *storagetesting.KubernetesRecorder
}

// newStore returns the storage of package etcd3, without a watch cache.
func newStore(t *testing.T, prefix string, config etcd.Config) *store {
	node := openNode(t)
	address := serve(t, config, node)
	s := &store{transformer: newTransformer(), codec: newCodec(), prefix: prefix, node: node, client: dial(t, address)}

	recorded := dial(t, address)
	s.lists = storagetesting.NewKubernetesRecorder(recorded.Kubernetes)
	s.reads = storagetesting.NewKVRecorder(recorded.KV, s.lists)
	recorded.KV, recorded.Kubernetes = s.reads, s.lists

	compactor := etcd3.NewCompactor(s.client.Client, 10*poll, clock.RealClock{}, nil)
	t.Cleanup(compactor.Stop)
	versioner := storage.APIObjectVersioner{}
	opened, err := etcd3.New(recorded, compactor, s.codec, newPod, newPodList, prefix, podPrefix, pods, s.transformer,
		etcd3.NewDefaultLeaseManagerConfig(), etcd3.NewDefaultDecoder(s.codec, versioner), versioner)
	require.NoError(t, err)
	t.Cleanup(opened.Close)
	s.Interface = opened
	return s
}

// openNode returns a cluster of one node that begins at revision 1, like etcd: some tests name revisions by number.
func openNode(t *testing.T) *cluster.Node {
	var dump bytes.Buffer
	require.NoError(t, fsm.Dump(&dump, &fsm.State{}, 1, 1, 1))
	empty, err := fsm.Load(&dump)
	require.NoError(t, err)
	nodes := clustertest.New(t, 1, clustertest.Options{Memory: true, Logger: hclog.NewNullLogger(), Change: func(c *cluster.Config) { c.Seed = empty }})
	nodes.WaitReady()
	return nodes.Node(1)
}

func serve(t *testing.T, config etcd.Config, node *cluster.Node) (address string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	config.Opaque = true
	server, served := etcd.New(config, node), make(chan error, 1)
	go func() { served <- server.Serve(listener) }()
	t.Cleanup(func() {
		server.Shutdown(context.Background())
		assert.NoError(t, <-served)
	})
	return listener.Addr().String()
}

func dial(t *testing.T, address string) *kubernetes.Client {
	client, err := kubernetes.New(clientv3.Config{Endpoints: []string{address}, Logger: zap.NewNop()})
	require.NoError(t, err)
	t.Cleanup(func() { _ = client.Close() })
	return client
}

// increaseRevision writes a key that is no Pod.
func (s *store) increaseRevision(ctx context.Context, t *testing.T) int64 {
	response, err := s.client.Kubernetes.OptimisticPut(ctx, "/other/"+rand.Text(), []byte("value"), 0, kubernetes.PutOptions{})
	require.NoError(t, err)
	return response.Revision
}

// compact shortens the history as the leader does, since no client can, and waits until kube-apiserver's compactor has
// learnt of it. The tests count on one more revision, which in etcd is the write of compact_rev_key.
func (s *store) compact(ctx context.Context, t *testing.T, resourceVersion string) {
	revision, err := strconv.ParseUint(resourceVersion, 10, 64)
	require.NoError(t, err)
	s.increaseRevision(ctx, t)
	_, err = s.node.Propose(ctx, fsm.Command{Op: fsm.OpCompact, Revision: revision, HistoryBytes: s.node.History().Limit()})
	require.NoError(t, err)
	require.Eventually(t, func() bool { return s.CompactRevision() == int64(revision) }, clustertest.Patience, poll)
}

// checkStored asserts that the port has a Pod under key, without the fields that are never stored.
func (s *store) checkStored(ctx context.Context, t *testing.T, key string) {
	response, err := s.client.KV.Get(ctx, s.prefix+key)
	require.NoError(t, err)
	require.Len(t, response.Kvs, 1)
	var pod example.Pod
	require.NoError(t, runtime.DecodeInto(s.codec, response.Kvs[0].Value[len(valuePrefix):], &pod))
	assert.Empty(t, pod.ResourceVersion)
	assert.Empty(t, pod.SelfLink)
}

// checkCalls asserts that a list decoded so many objects, in pages that double in size. The cache reads as it likes.
func (s *store) checkCalls(t *testing.T, pageSize, objects uint64) {
	if s.cached {
		return
	}
	calls := uint64(1)
	for read := uint64(1); pageSize > 0 && read < objects; calls++ {
		read += pageSize << calls
	}
	assert.Equal(t, objects, s.original.GetReadsAndReset(), "decoded objects")
	assert.Equal(t, calls, s.reads.GetReadsAndReset()+s.reads.GetStreamReadsAndReset(), "calls")
}

// keys lists the keys of all Pods, for the estimate of their size.
func (s *store) keys(ctx context.Context) ([]string, error) {
	response, err := s.client.KV.Get(ctx, s.prefix+podPrefix, clientv3.WithPrefix(), clientv3.WithKeysOnly())
	if err != nil {
		return nil, err
	}
	var keys []string
	for _, pair := range response.Kvs {
		keys = append(keys, string(pair.Key))
	}
	return keys, nil
}
