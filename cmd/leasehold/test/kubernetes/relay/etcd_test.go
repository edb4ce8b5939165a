package relay

import (
	"fmt"
	"net"
	"net/url"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

// mainEtcd is a real etcd.
type mainEtcd struct {
	members []*embed.Etcd
	stops   []func()
	urls    []string
}

func startEtcd(t *testing.T, size int, maxRequestBytes uint) *mainEtcd {
	var configs []*embed.Config
	var initial []string
	e, port := &mainEtcd{}, devtest.Ports(t)
	for i := range size {
		c := embed.NewConfig()
		c.Name, c.Dir, c.UnsafeNoFsync, c.ZapLoggerBuilder = fmt.Sprint("e", i), t.TempDir(), true, embed.NewZapLoggerBuilder(zap.NewNop())
		c.EnableGRPCGateway = false
		if maxRequestBytes > 0 {
			c.MaxRequestBytes = maxRequestBytes
		}
		c.ListenClientUrls, c.ListenPeerUrls = []url.URL{{Scheme: "http", Host: devtest.Loopback(port + 2*i)}}, []url.URL{{Scheme: "http", Host: devtest.Loopback(port + 2*i + 1)}}
		c.AdvertiseClientUrls, c.AdvertisePeerUrls = c.ListenClientUrls, c.ListenPeerUrls
		configs, initial = append(configs, c), append(initial, c.Name+"="+c.ListenPeerUrls[0].String())
		e.urls = append(e.urls, c.ListenClientUrls[0].String())
	}
	for _, c := range configs {
		c.InitialCluster = strings.Join(initial, ",")
		member, err := embed.StartEtcd(c)
		require.NoError(t, err)
		stop := sync.OnceFunc(member.Close)
		t.Cleanup(stop)
		e.members, e.stops = append(e.members, member), append(e.stops, stop)
	}
	for _, member := range e.members {
		<-member.Server.ReadyNotify()
	}
	return e
}

// killLeader ends etcd's leader without a transfer of its leadership.
func (e *mainEtcd) killLeader() {
	for i, member := range e.members {
		if member.Server.Leader() == member.Server.MemberID() {
			member.Server.HardStop()
			e.stops[i]()
			return
		}
	}
}

// loneMember returns the URL of a stand-in for a member that is cut off from its leader.
func loneMember(t *testing.T) string {
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		if len(metadata.ValueFromIncomingContext(stream.Context(), rpctypes.MetadataRequireLeaderKey)) > 0 {
			return rpctypes.ErrGRPCNoLeader
		}
		<-stream.Context().Done()
		return rpctypes.ErrGRPCTimeout
	}))
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)
	return "http://" + listener.Addr().String()
}

func dial(t *testing.T, endpoints []string) *clientv3.Client {
	client, err := clientv3.New(clientv3.Config{Endpoints: endpoints, Logger: zap.NewNop()})
	require.NoError(t, err)
	t.Cleanup(func() { _ = client.Close() })
	return client
}

func (w *world) put(key, value string) {
	_, err := w.direct.Put(w.t.Context(), key, value)
	require.NoError(w.t, err)
}

func (w *world) delete(key string) {
	_, err := w.direct.Delete(w.t.Context(), key)
	require.NoError(w.t, err)
}

// stored returns the values in the main etcd below a prefix, by their keys without it.
func (w *world) stored(prefix string) map[string]string { return w.values(w.direct, prefix) }

func (w *world) values(client *clientv3.Client, prefix string) map[string]string {
	list, err := client.Get(w.t.Context(), prefix, clientv3.WithPrefix())
	require.NoError(w.t, err)
	values := map[string]string{}
	for _, kv := range list.Kvs {
		values[strings.TrimPrefix(string(kv.Key), prefix)] = string(kv.Value)
	}
	return values
}

func (w *world) compact() {
	now, err := w.direct.Put(w.t.Context(), "/registry/pods/a", "a write of another resource")
	require.NoError(w.t, err)
	_, err = w.direct.Compact(w.t.Context(), now.Header.Revision)
	require.NoError(w.t, err)
}
