package etcd

import (
	"cmp"
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/leasehold/leasehold/cluster/store"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/share"
)

// kvService is etcd's service KV for this store. A router stands before it.
type kvService struct {
	pb.UnimplementedKVServer
	node   Node
	keys   Keyspace
	limits *limits
}

// read answers a read. It passes full chunks to send, unless that is nil, and returns the rest.
func (s *kvService) read(ctx context.Context, request *pb.RangeRequest, send func(*pb.RangeResponse) error) (*pb.RangeResponse, error) {
	newest, err := s.newest(ctx, request.Serializable)
	if err != nil {
		return nil, err
	}
	if string(request.Key) == compactionKey && len(request.RangeEnd) == 0 {
		return compactionValue(s.node), nil
	}
	state := newest
	if request.Revision > 0 {
		if state, err = s.node.History().At(uint64(request.Revision)); err != nil {
			return nil, err
		}
		if state.Move().Phase != fsm.Own { // the phase has changed since the barrier
			return nil, store.ErrMoved
		}
	}
	response, err := s.list(ctx, state, request, send)
	if err != nil {
		return nil, err
	}
	// Without a requested revision this is that of the listed state: a watch from a later one would miss changes.
	response.Header = header(max(newest.Revision(), state.Revision()))
	return response, nil
}

// newest returns a state with all acknowledged writes or, if the client accepts that, this node's own.
func (s *kvService) newest(ctx context.Context, serializable bool) (*fsm.State, error) {
	if serializable {
		return store.Local(s.node)
	}
	if err := checkQuorum(s.node); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, store.DefaultDeadline)
	defer cancel()
	return store.Newest(ctx, s.node)
}

// list is read for a given state, without the header.
func (s *kvService) list(ctx context.Context, state *fsm.State, request *pb.RangeRequest, send func(*pb.RangeResponse) error) (*pb.RangeResponse, error) {
	response := &pb.RangeResponse{}
	var pairs chunk
	var listed int64
	var seat *share.Ticket // nil while the read is small
	defer func() {
		if seat != nil {
			seat.Release()
		}
	}()
	for _, span := range s.keys.spans(request.Key, request.RangeEnd) {
		objects, count := state.Between(span.resource, span.from, span.to)
		response.Count += int64(count)
		if request.CountOnly {
			continue
		}
		for object := range objects {
			if request.Limit > 0 && listed == request.Limit {
				response.More = true
				break
			}
			if send != nil && pairs.full() && seat != nil {
				seat.ReleaseAfter(share.WritingTurn)
				if err := send(&pb.RangeResponse{Kvs: response.Kvs}); err != nil {
					return nil, err
				}
				seat.Release()
				response.Kvs = response.Kvs[:0]
				pairs.reset()
			}
			if begun := seat != nil; begun && !seat.Held() || !begun && pairs.size+len(object.Data) > freeRead {
				seat = cmp.Or(seat, new(share.Ticket))
				if err := s.limits.sit(ctx, seat, request, begun); err != nil {
					return nil, err
				}
			}
			response.Kvs = append(response.Kvs, pairs.pair(span.table, object, !request.KeysOnly))
			listed++
		}
	}
	return response, nil
}

func checkRange(r *pb.RangeRequest) error {
	switch {
	case len(r.Key) == 0:
		return rpctypes.ErrGRPCEmptyKey
	case r.SortTarget != pb.RangeRequest_KEY || r.SortOrder == pb.RangeRequest_DESCEND:
		return status.Error(codes.Unimplemented, "Leasehold sorts only by key, in ascending order")
	case r.MinModRevision != 0 || r.MaxModRevision != 0 || r.MinCreateRevision != 0 || r.MaxCreateRevision != 0:
		return status.Error(codes.Unimplemented, "Leasehold does not filter keys by revision")
	}
	return nil
}
