package viaetcd

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"
)

// withoutQuorum answers as a node that has lost its quorum.
type withoutQuorum struct {
	pb.UnimplementedKVServer
	transactions atomic.Int64
}

func (*withoutQuorum) Range(context.Context, *pb.RangeRequest) (*pb.RangeResponse, error) {
	return nil, rpctypes.ErrGRPCTimeout
}

func (n *withoutQuorum) Txn(context.Context, *pb.TxnRequest) (*pb.TxnResponse, error) {
	n.transactions.Add(1)
	return nil, rpctypes.ErrGRPCTimeout
}

func TestAWriteIsUnknownOnceItsTransactionWasSent(t *testing.T) {
	node, server, listener := &withoutQuorum{}, grpc.NewServer(), bufconn.Listen(1<<16)
	pb.RegisterKVServer(server, node)
	go server.Serve(listener)
	defer server.Stop()
	transport, err := New(listener.DialContext, nil)
	require.NoError(t, err)
	defer transport.Close()
	const path = "/apis/coordination.k8s.io/v1/namespaces/ns/leases/a"

	response, err := transport.RoundTrip(httptest.NewRequest(http.MethodDelete, path, nil))
	require.NoError(t, err)
	assert.Equal(t, http.StatusServiceUnavailable, response.StatusCode)
	assert.NotEmpty(t, response.Header.Get("Retry-After"))
	assert.Zero(t, node.transactions.Load())

	_, err = transport.RoundTrip(httptest.NewRequest(http.MethodPut, path, strings.NewReader(`{"metadata":{"namespace":"ns","name":"a"}}`)))
	assert.ErrorIs(t, err, errUnknown)
	assert.EqualValues(t, 1, node.transactions.Load())
}
