package etcd_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/etcd"
)

func TestCallsThatAreNotServedNameLeaseholdsOwnCommand(t *testing.T) {
	c := serve(t, etcd.Config{}, newLoneNode(t, fsm.FirstRevision))
	for method, want := range map[string]string{
		pb.Cluster_MemberList_FullMethodName:     "leasehold cluster members",
		pb.Cluster_MemberRemove_FullMethodName:   "leasehold cluster remove",
		pb.Maintenance_Snapshot_FullMethodName:   "leasehold snapshot save",
		pb.Maintenance_MoveLeader_FullMethodName: "leasehold cluster transfer-leader",
		pb.Auth_UserList_FullMethodName:          "--etcd-client-names",
		pb.Lease_LeaseGrant_FullMethodName:       "leasehold leases",
		pb.KV_DeleteRange_FullMethodName:         "kubectl",
	} {
		stream, err := c.conn.NewStream(t.Context(), &grpc.StreamDesc{ServerStreams: true}, method)
		require.NoError(t, err)
		require.NoError(t, stream.SendMsg(&pb.StatusRequest{})) // empty, as any request may be
		assert.Regexp(t, "Unimplemented.*"+want, stream.RecvMsg(&pb.StatusResponse{}), method)
	}
}
