package etcd_test

import (
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	coordinationv1 "k8s.io/api/coordination/v1"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/etcd"
)

func TestRequestsOfManyPartsAreRefusedUndecoded(t *testing.T) {
	c := serve(t, etcd.Config{}, newLoneNode(t, fsm.FirstRevision))
	const parts = 200_000
	wide := &pb.TxnRequest{Compare: slices.Repeat([]*pb.Compare{{}}, parts)}
	nested := &pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestTxn{RequestTxn: wide}}}}
	for _, request := range []*pb.TxnRequest{wide, nested} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := c.Txn(t.Context(), request)
		runtime.ReadMemStats(&after)
		assert.Equal(t, codes.Unimplemented, status.Code(err))
		assert.Less(t, after.Mallocs-before.Mallocs, uint64(parts/2))
	}

	value := leaseValue("ns/a", "x", func(l *coordinationv1.Lease) { l.Finalizers = make([]string, parts) })
	_, err := c.Txn(t.Context(), txn(leases+"ns/a", 0, value))
	require.ErrorContains(t, err, "more than 12000 elements")
	assert.Equal(t, codes.InvalidArgument, status.Code(err))

	c.put("ns/a", 0, strings.Repeat("x", 1<<20))
}
