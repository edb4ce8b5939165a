package etcd

import (
	"context"
	"hash/fnv"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// protocolVersion is the etcd whose protocol this is. Below 3.5.13, kube-apiserver would stop serving consistent lists
// from its cache, for all resources.
const protocolVersion = "3.7.0"

// maintenanceService is etcd's service Maintenance.
type maintenanceService struct {
	pb.UnimplementedMaintenanceServer
	node Node
}

// Status describes this node, also while it has no quorum. The size is that of the objects and the history.
func (s *maintenanceService) Status(context.Context, *pb.StatusRequest) (*pb.StatusResponse, error) {
	node := s.node.Summary()
	size := int64(s.node.History().Bytes())
	for object := range s.node.State().All() {
		size += int64(len(object.Data))
	}
	size = max(size, 1) // etcdctl divides by it
	response := &pb.StatusResponse{
		Header:  &pb.ResponseHeader{MemberId: memberID(node.ID), Revision: int64(node.Revision), RaftTerm: node.Term},
		Version: protocolVersion, StorageVersion: protocolVersion, DowngradeInfo: &pb.DowngradeInfo{},
		DbSize: size, DbSizeInUse: size,
		Leader: memberID(node.Leader), RaftTerm: node.Term, RaftIndex: node.CommitIndex, RaftAppliedIndex: node.AppliedIndex,
	}
	if !node.Ready {
		response.Errors = []string{node.NotReady}
	}
	return response, nil
}

// Alarm lists no alarms. etcdctl endpoint health asks for them.
func (s *maintenanceService) Alarm(_ context.Context, request *pb.AlarmRequest) (*pb.AlarmResponse, error) {
	if request.Action != pb.AlarmRequest_GET {
		return nil, status.Error(codes.Unimplemented, "Leasehold does not support etcd alarms: run `leasehold status` to check its health")
	}
	return &pb.AlarmResponse{Header: header(s.node.State().Revision())}, nil
}

// memberID returns a number for a node's ID, 0 for none.
func memberID(id string) uint64 {
	if id == "" {
		return 0
	}
	hash := fnv.New64a()
	_, _ = hash.Write([]byte(id))
	return hash.Sum64()
}
