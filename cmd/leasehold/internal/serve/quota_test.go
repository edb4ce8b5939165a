package serve

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/httpapi/auth"
	"github.com/leasehold/leasehold/httpapi/media"
)

func TestAFullStoreRefusesCreatesOnBothPortsAndKeepsItsHolders(t *testing.T) {
	t.Parallel()
	j := newJoined(t)
	j.QuotaBytes, j.PublishIdentity = 10_000, false
	j.start()
	j.awaitEtcd(j.client("etcd-ca", "apiserver"))
	transport := &http.Transport{TLSClientConfig: j.client("ca", "admin", auth.Masters), DisableKeepAlives: true}
	send := func(want int, method, path, body string) string {
		t.Helper()
		request, err := http.NewRequest(method, "https://"+j.address("listen")+path, strings.NewReader(body))
		require.NoError(t, err)
		request.Header.Set("Content-Type", map[string]string{"POST": "application/json", "PATCH": "application/merge-patch+json"}[method])
		response, err := transport.RoundTrip(request)
		require.NoError(t, err)
		defer response.Body.Close()
		answer, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		require.Equal(t, want, response.StatusCode, "%s", answer)
		return string(answer)
	}
	const leases = "/apis/coordination.k8s.io/v1/namespaces/team/leases"
	send(201, "POST", leases, `{"metadata":{"name":"a","annotations":{"a":"`+strings.Repeat("x", 8500)+`"}}}`)

	assert.Contains(t, send(403, "POST", leases, `{"metadata":{"name":"b"}}`), "exceeded quota: the store holds")
	send(403, "POST", "/api/v1/namespaces", `{"metadata":{"name":"b"}}`)
	send(409, "POST", leases, `{"metadata":{"name":"a"}}`)
	send(200, "PATCH", leases+"/a?fieldManager=other", `{"spec":{"holderIdentity":"`+strings.Repeat("x", 253)+`","renewTime":"2026-01-01T00:00:00.000000Z"}}`)
	send(403, "PATCH", leases+"/a", `{"metadata":{"labels":{"a":"b"}}}`)
	assert.Contains(t, send(200, "GET", "/metrics", ""), "leasehold_quota_bytes 10000\n")
	assert.Contains(t, send(200, "GET", "/leasehold/v1/status", ""), `"largestNamespace":"team"`)

	conn, err := grpc.NewClient(j.address("etcd-listen"), grpc.WithTransportCredentials(credentials.NewTLS(j.client("etcd-ca", "apiserver"))))
	require.NoError(t, err)
	defer conn.Close()
	data, err := (&coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: "other", Name: "b", UID: "uid"}}).Marshal()
	require.NoError(t, err)
	key := []byte("/registry/leases/other/b")
	create := func() error {
		_, err := pb.NewKVClient(conn).Txn(t.Context(), &pb.TxnRequest{
			Compare: []*pb.Compare{{Key: key, Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{}}},
			Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{
				Key: key, Value: media.AppendEnveloped(nil, "coordination.k8s.io/v1", "Lease", data),
			}}}},
		})
		return err
	}
	assert.Equal(t, rpctypes.ErrNoSpace, rpctypes.Error(create()))

	send(200, "DELETE", leases+"/a", "")
	require.Eventually(t, func() bool { return create() == nil }, time.Minute, 50*time.Millisecond)
}
