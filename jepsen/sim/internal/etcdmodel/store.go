// Package etcdmodel is a small model of etcd's keys and watches, after packages etcdserver/txn and storage/mvcc of etcd 3.7.
// It has what kube-apiserver and a move use. It starts no goroutine, and knows neither time nor faults.
package etcdmodel

import (
	"bytes"
	"slices"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// maxOps is the default of etcd's --max-txn-ops.
const maxOps = 128

// Store is one etcd. Its answers share memory with it, and must not be changed.
type Store struct {
	mu        sync.Mutex                    // guards what follows, and the streams
	keys      []string                      // sorted; all that ever existed
	versions  map[string][]*mvccpb.KeyValue // oldest first; a deletion has Version 0
	changes   [][]*mvccpb.Event             // by revision
	compacted int64
	changed   chan struct{} // closed when a stream may have a response
}

// New returns an empty store at revision 1.
func New() *Store {
	return &Store{versions: make(map[string][]*mvccpb.KeyValue), changes: make([][]*mvccpb.Event, 2), changed: make(chan struct{})}
}

func (s *Store) revision() int64 { return int64(len(s.changes)) - 1 }

func (s *Store) header() *pb.ResponseHeader { return &pb.ResponseHeader{Revision: s.revision()} }

func (s *Store) wake() {
	close(s.changed)
	s.changed = make(chan struct{})
}

// Compact gives up all revisions but the last keep+1.
func (s *Store) Compact(keep int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.compacted = max(s.compacted, s.revision()-keep)
}

// Range reads keys in ascending order.
func (s *Store) Range(request *pb.RangeRequest) (*pb.RangeResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.checkRevision(request.Revision); err != nil {
		return nil, err
	}
	return s.read(request), nil
}

func (s *Store) checkRevision(revision int64) error {
	switch {
	case revision > s.revision():
		return rpctypes.ErrGRPCFutureRev
	case revision > 0 && revision < s.compacted:
		return rpctypes.ErrGRPCCompacted
	}
	return nil
}

func (s *Store) read(request *pb.RangeRequest) *pb.RangeResponse {
	response := &pb.RangeResponse{Header: s.header()}
	first, _ := slices.BinarySearch(s.keys, string(request.Key))
	for _, key := range s.keys[first:] {
		if !within(key, request.Key, request.RangeEnd) {
			break
		}
		kv := s.at(key, request.Revision)
		if kv == nil {
			continue
		}
		switch response.Count++; {
		case request.CountOnly:
		case request.Limit > 0 && response.Count > request.Limit:
			response.More = true
		default:
			response.Kvs = append(response.Kvs, kv)
		}
	}
	return response
}

func within(key string, from, end []byte) bool {
	if len(end) == 0 {
		return key == string(from)
	}
	return key >= string(from) && (string(end) == "\x00" || key < string(end))
}

// at returns a key's version at a revision, or with 0 its newest. It is nil if the key is missing.
func (s *Store) at(key string, revision int64) *mvccpb.KeyValue {
	for _, kv := range slices.Backward(s.versions[key]) {
		if revision > 0 && kv.ModRevision > revision {
			continue
		}
		if kv.Version > 0 {
			return kv
		}
		break
	}
	return nil
}

// Txn does a transaction. All comparisons, also the nested ones, see the state before it, and all its changes get one revision.
func (s *Store) Txn(request *pb.TxnRequest) (*pb.TxnResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var steps []func(*[]*mvccpb.Event)
	response, err := s.prepare(request, &steps)
	if err != nil {
		return nil, err
	}
	var events []*mvccpb.Event
	for _, step := range steps {
		step(&events)
	}
	if len(events) > 0 {
		s.changes = append(s.changes, events)
		s.wake()
	}
	response.Header = s.header()
	return response, nil
}

// prepare chooses the branches. It adds the steps that do their operations and complete the response.
func (s *Store) prepare(request *pb.TxnRequest, steps *[]func(*[]*mvccpb.Event)) (*pb.TxnResponse, error) {
	if max(len(request.Compare), len(request.Success), len(request.Failure)) > maxOps {
		return nil, rpctypes.ErrGRPCTooManyOps
	}
	response, ops := &pb.TxnResponse{Header: &pb.ResponseHeader{}, Succeeded: true}, request.Success
	if slices.ContainsFunc(request.Compare, func(c *pb.Compare) bool { return !s.holds(c) }) {
		response.Succeeded, ops = false, request.Failure
	}
	for _, op := range ops {
		answer := &pb.ResponseOp{}
		response.Responses = append(response.Responses, answer)
		if err := s.checkRevision(op.GetRequestRange().GetRevision()); err != nil {
			return nil, err
		}
		if op.GetRequestTxn() == nil {
			*steps = append(*steps, func(events *[]*mvccpb.Event) { s.do(op, answer, events) })
			continue
		}
		nested, err := s.prepare(op.GetRequestTxn(), steps)
		if err != nil {
			return nil, err
		}
		answer.Response = &pb.ResponseOp_ResponseTxn{ResponseTxn: nested}
	}
	return response, nil
}

// holds evaluates a comparison of one key's value or mod_revision. A comparison of a missing key's value is false.
func (s *Store) holds(c *pb.Compare) bool {
	kv := s.at(string(c.Key), 0)
	var order int64
	switch {
	case c.Target == pb.Compare_MOD:
		order = kv.GetModRevision() - c.GetModRevision()
	case c.Target != pb.Compare_VALUE:
		panic("the etcd model does not support the compare target " + c.Target.String())
	case kv == nil:
		return false
	default:
		order = int64(bytes.Compare(kv.Value, c.GetValue()))
	}
	return [...]bool{pb.Compare_EQUAL: order == 0, pb.Compare_GREATER: order > 0, pb.Compare_LESS: order < 0, pb.Compare_NOT_EQUAL: order != 0}[c.Result]
}

func (s *Store) do(op *pb.RequestOp, answer *pb.ResponseOp, events *[]*mvccpb.Event) {
	next := s.revision() + 1
	change := func(kind mvccpb.Event_EventType, previous, kv *mvccpb.KeyValue) {
		key := string(kv.Key)
		if i, known := slices.BinarySearch(s.keys, key); !known {
			s.keys = slices.Insert(s.keys, i, key)
		}
		s.versions[key] = append(s.versions[key], kv)
		*events = append(*events, &mvccpb.Event{Type: kind, Kv: kv, PrevKv: previous})
	}
	switch put, remove := op.GetRequestPut(), op.GetRequestDeleteRange(); {
	case put != nil:
		previous := s.at(string(put.Key), 0)
		kv := &mvccpb.KeyValue{Key: put.Key, Value: put.Value, CreateRevision: next, ModRevision: next, Version: 1}
		if previous != nil {
			kv.CreateRevision, kv.Version = previous.CreateRevision, previous.Version+1
		}
		change(mvccpb.Event_PUT, previous, kv)
		answer.Response = &pb.ResponseOp_ResponsePut{ResponsePut: &pb.PutResponse{Header: &pb.ResponseHeader{Revision: next}}}
	case remove != nil:
		found := s.read(&pb.RangeRequest{Key: remove.Key, RangeEnd: remove.RangeEnd})
		for _, previous := range found.Kvs {
			change(mvccpb.Event_DELETE, previous, &mvccpb.KeyValue{Key: previous.Key, ModRevision: next})
		}
		answer.Response = &pb.ResponseOp_ResponseDeleteRange{ResponseDeleteRange: &pb.DeleteRangeResponse{Header: found.Header, Deleted: found.Count}}
	default:
		answer.Response = &pb.ResponseOp_ResponseRange{ResponseRange: s.read(op.GetRequestRange())}
	}
}
