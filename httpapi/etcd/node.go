package etcd

import (
	"context"
	"errors"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/store"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/etcd/internal/mainetcd"
)

// Node holds the methods of a cluster node that the package needs. *cluster.Node implements it, and states their contracts.
type Node interface {
	store.Node
	Ready() error
	Serving() <-chan struct{}
	Summary() cluster.Status
}

// errTryElsewhere says that nothing was done. After no other error does etcd's client repeat a transaction: see isSafeRetryMutableRPC in
// its retry.go, which compares the text.
var errTryElsewhere = status.Error(codes.Unavailable, "there is no connection available")

// checkQuorum fails a call at once on a node that has lost its quorum, so that the client asks another node.
func checkQuorum(node Node) error {
	err := node.Ready()
	if err == nil || errors.Is(err, cluster.ErrClosed) {
		return err
	}
	return cluster.ErrUnavailable
}

// etcdError returns the error that etcd has for an error of the node. It returns any other error unchanged.
func etcdError(err error) error {
	switch {
	case errors.Is(err, fsm.ErrExpired):
		return rpctypes.ErrGRPCCompacted
	case errors.Is(err, fsm.ErrFuture):
		return rpctypes.ErrGRPCFutureRev
	case errors.Is(err, cluster.ErrUnknownOutcome), errors.Is(err, context.DeadlineExceeded):
		return rpctypes.ErrGRPCTimeout
	case errors.Is(err, cluster.ErrUnavailable), mainetcd.IsLearnerRejection(err): // another node may reach a voter of the main etcd
		return errTryElsewhere
	case errors.Is(err, cluster.ErrClosed):
		return rpctypes.ErrGRPCStopped
	case errors.Is(err, store.ErrQuota):
		return rpctypes.ErrGRPCNoSpace
	case errors.Is(err, cluster.ErrTooLarge):
		return rpctypes.ErrGRPCRequestTooLarge
	case errors.Is(err, cluster.ErrOverloaded):
		return rpctypes.ErrGRPCRequestTooManyRequests
	}
	return err
}

// header returns the header of a response. kube-apiserver reads only its revision.
func header(revision uint64) *pb.ResponseHeader {
	return &pb.ResponseHeader{Revision: int64(revision)}
}
