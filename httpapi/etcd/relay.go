package etcd

import (
	"context"
	"errors"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/etcd/internal/mainetcd"
)

// relay passes calls on to the main etcd while the gate is open for one epoch. Its certificate can read all of the cluster, so it
// passes on only calls about the objects that move, and reads of compactionKey.
type relay struct {
	own  *kvService
	main *mainetcd.Client
	move fsm.Move
	gate mainetcd.Gate
}

var errCandidates = status.Error(codes.FailedPrecondition,
	"LeaseCandidates are not part of this migration: list only coordination.k8s.io/leases in --etcd-servers-overrides, or run `leasehold move start --lease-candidates`")

func (r relay) txn(ctx context.Context, request *pb.TxnRequest) (*pb.TxnResponse, error) {
	key := request.Compare[0].Key
	if string(key) == compactionKey {
		// A kube-apiserver may remember a revision of Leasehold's, and would make all others compact the main etcd up to it.
		return failed(request, &pb.RangeResponse{Header: header(0), Count: 1, Kvs: []*mvccpb.KeyValue{{Key: key, Value: []byte("0"), Version: 1}}}), nil
	}
	command, err := r.own.command(request.Compare[0], request.Success[0]) // refuses what Leasehold could not store after the cut
	switch {
	case err != nil:
		return nil, err
	case len(request.Success[0].GetRequestPut().GetValue()) > mainetcd.MaxValue:
		return nil, rpctypes.ErrGRPCRequestTooLarge
	case command.Key.Resource == mainetcd.Candidates && !r.move.Candidates:
		return nil, errCandidates
	}
	return r.main.Txn(ctx, r.gate, request)
}

// read is router.read. A revision from before the gate opened, or beyond etcd's present, may be one of Leasehold's, and is "compacted".
func (r relay) read(ctx context.Context, request *pb.RangeRequest, send func(*pb.RangeResponse) error) (*pb.RangeResponse, error) {
	key, end, err := r.narrow(request.Key, request.RangeEnd)
	if err != nil {
		return nil, err
	}
	first := proto.CloneOf(request)
	first.Key, first.RangeEnd = key, end
	inPages := send != nil && request.Limit == 0
	if inPages {
		first.Limit = 1
	}
	response, gate, err := r.main.Read(ctx, r.gate, first)
	if errors.Is(err, rpctypes.ErrGRPCFutureRev) || err == nil && request.Revision > 0 && request.Revision < gate.Since {
		return nil, rpctypes.ErrGRPCCompacted
	}
	if err != nil || !inPages || !response.More || len(response.Kvs) == 0 {
		return response, err
	}
	if first.Revision <= 0 {
		first.Revision = gate.Now // the past needs no gate
	}
	err = r.main.Pages(ctx, first, func(page *pb.RangeResponse) error { return send(&pb.RangeResponse{Kvs: page.Kvs}) })
	return &pb.RangeResponse{Header: response.Header, Count: response.Count}, err
}

// narrow returns the part of a range that may be passed on. Other keys do not exist, as after the cut: a key that is never written stands
// in for them, so that a probe of kube-apiserver still tests the way to etcd and gets its revision.
func (r relay) narrow(key, end []byte) (_, _ []byte, err error) {
	if string(key) == compactionKey && len(end) == 0 {
		return key, nil, nil
	}
	spans := r.own.keys.spans(key, end)
	switch {
	case len(spans) == 0:
		return r.noKey(), nil, nil
	case len(spans) > 1:
		return nil, nil, status.Error(codes.Unimplemented, "during a migration, a range must not span more than one resource type")
	case spans[0].resource == mainetcd.Candidates && !r.move.Candidates:
		return nil, nil, errCandidates
	case len(end) == 0:
		return key, nil, nil
	}
	s := spans[0]
	if s.to == "" {
		return fmt.Append(nil, s.prefix, s.from), []byte(mainetcd.End(s.prefix)), nil
	}
	return fmt.Append(nil, s.prefix, s.from), fmt.Append(nil, s.prefix, s.to), nil
}

func (r relay) noKey() []byte { return []byte(r.main.Own() + "none") }
