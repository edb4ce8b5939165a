package etcd

import (
	"bytes"
	"context"
	"errors"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/leasehold/leasehold/cluster/store"
	"github.com/leasehold/leasehold/fsm"
)

var errTxnForm = status.Error(codes.Unimplemented,
	"Leasehold supports only the transactions that kube-apiserver sends: compare one key's mod_revision; on success, put or delete that key without options; on failure, get it")

// txn does a transaction that is about one key.
func (s *kvService) txn(ctx context.Context, request *pb.TxnRequest) (*pb.TxnResponse, error) {
	if err := checkQuorum(s.node); err != nil {
		return nil, err
	}
	if string(request.Compare[0].Key) == compactionKey {
		return failed(request, compactionValue(s.node)), nil
	}
	command, err := s.command(request.Compare[0], request.Success[0])
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), store.DefaultDeadline)
	defer cancel()
	if err := prepareFor(ctx, s.node, command.Object); err != nil {
		return nil, err
	}
	result, err := store.Once(ctx, s.node, command)
	if errors.Is(err, store.ErrRefused) {
		return s.refused(ctx, request, &command, result.Revision)
	}
	if err != nil {
		return nil, err
	}
	return succeeded(command.Op, result.Revision), nil
}

// isAboutOneKey reports whether a transaction compares one key, has one operation for success, and at most gets that key otherwise.
func isAboutOneKey(r *pb.TxnRequest) bool {
	if len(r.Compare) != 1 || len(r.Compare[0].RangeEnd) > 0 || len(r.Success) != 1 || len(r.Failure) > 1 {
		return false
	}
	if len(r.Failure) == 0 {
		return true
	}
	get := r.Failure[0].GetRequestRange()
	return get != nil && bytes.Equal(get.Key, r.Compare[0].Key) && len(get.RangeEnd) == 0 && get.Revision == 0 && checkRange(get) == nil
}

// command returns the command for the log that does a comparison and its operation.
func (s *kvService) command(compare *pb.Compare, then *pb.RequestOp) (fsm.Command, error) {
	if compare.Target != pb.Compare_MOD || compare.Result != pb.Compare_EQUAL {
		return fsm.Command{}, errTxnForm
	}
	revision := uint64(compare.GetModRevision())
	put, remove := then.GetRequestPut(), then.GetRequestDeleteRange()
	switch {
	case put != nil && bytes.Equal(put.Key, compare.Key) && put.Lease == 0 && !put.PrevKv && !put.IgnoreValue && !put.IgnoreLease:
		o, err := s.keys.Decode(put.Key, put.Value)
		if err != nil {
			return fsm.Command{}, status.Error(codes.InvalidArgument, err.Error())
		}
		if revision == 0 {
			return fsm.Command{Op: fsm.OpCreate, Key: o.Key, UID: o.UID, Object: o.Data}, nil
		}
		return fsm.Command{Op: fsm.OpUpdate, Key: o.Key, Object: o.Data, Expect: fsm.Expect{Revision: revision, UID: o.UID}}, nil
	case remove != nil && bytes.Equal(remove.Key, compare.Key) && len(remove.RangeEnd) == 0 && !remove.PrevKv && revision != 0:
		_, key, err := s.keys.parse(remove.Key)
		if err != nil {
			return fsm.Command{}, status.Error(codes.InvalidArgument, err.Error())
		}
		return fsm.Command{Op: fsm.OpDelete, Key: key, Expect: fsm.Expect{Revision: revision}}, nil
	}
	return fsm.Command{}, errTxnForm
}

// refused answers a transaction whose command the log refused at revision, from a state that is at least as new.
func (s *kvService) refused(ctx context.Context, request *pb.TxnRequest, command *fsm.Command, revision uint64) (*pb.TxnResponse, error) {
	state, err := store.NotOlder(ctx, s.node, revision)
	if err != nil {
		return nil, err
	}
	// The comparison held here. If it were reported as failed, the client would send the same transaction for ever.
	if o := state.Get(command.Key); command.Op == fsm.OpUpdate && o != nil && o.Revision == command.Expect.Revision && o.UID != command.Expect.UID {
		return nil, status.Errorf(codes.InvalidArgument, "an update cannot change the uid of %s", command.Key)
	}
	current := &pb.RangeResponse{}
	if len(request.Failure) > 0 {
		if current, err = s.list(ctx, state, request.Failure[0].GetRequestRange(), nil); err != nil {
			return nil, err
		}
	}
	current.Header = header(state.Revision())
	return failed(request, current), nil
}

// succeeded answers with the revision of the change itself, which becomes the object's resourceVersion.
func succeeded(op fsm.Op, revision uint64) *pb.TxnResponse {
	h, done := header(revision), &pb.ResponseOp{}
	if op == fsm.OpDelete {
		done.Response = &pb.ResponseOp_ResponseDeleteRange{ResponseDeleteRange: &pb.DeleteRangeResponse{Header: h, Deleted: 1}}
	} else {
		done.Response = &pb.ResponseOp_ResponsePut{ResponsePut: &pb.PutResponse{Header: h}}
	}
	return &pb.TxnResponse{Header: h, Succeeded: true, Responses: []*pb.ResponseOp{done}}
}

func failed(request *pb.TxnRequest, current *pb.RangeResponse) *pb.TxnResponse {
	response := &pb.TxnResponse{Header: current.Header}
	if len(request.Failure) > 0 {
		response.Responses = []*pb.ResponseOp{{Response: &pb.ResponseOp_ResponseRange{ResponseRange: current}}}
	}
	return response
}
