package etcdmodel

import (
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

// Stream is a stream of watches.
type Stream struct {
	store   *Store
	watches []*watch
	nextID  int64
	queued  []*pb.WatchResponse
}

type watch struct {
	*pb.WatchCreateRequest
	id, next int64 // next is the first revision that it has not been sent
}

// Watch opens a stream.
func (s *Store) Watch() *Stream { return &Stream{store: s} }

// Send creates or cancels a watch, or asks for progress.
func (w *Stream) Send(request *pb.WatchRequest) {
	s := w.store
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.wake()
	switch create, cancel := request.GetCreateRequest(), request.GetCancelRequest(); {
	case create != nil:
		created := &watch{create, w.nextID, create.StartRevision}
		if created.next == 0 {
			created.next = s.revision() + 1
		}
		w.watches, w.nextID = append(w.watches, created), w.nextID+1
		w.queued = append(w.queued, &pb.WatchResponse{Header: s.header(), WatchId: created.id, Created: true})
	case cancel != nil:
		if i := slices.IndexFunc(w.watches, func(v *watch) bool { return v.id == cancel.WatchId }); i >= 0 {
			w.watches = slices.Delete(w.watches, i, i+1)
			w.queued = append(w.queued, &pb.WatchResponse{Header: s.header(), WatchId: cancel.WatchId, Canceled: true})
		}
	default: // etcd ignores the request while a watch is behind, or begins beyond its revision
		w.catchUp()
		if len(w.watches) > 0 && !slices.ContainsFunc(w.watches, func(v *watch) bool { return v.StartRevision > s.revision() }) {
			w.queued = append(w.queued, &pb.WatchResponse{Header: s.header(), WatchId: -1})
		}
	}
}

// Next returns the next response. If there is none, changed is closed once there may be one.
func (w *Stream) Next() (response *pb.WatchResponse, changed <-chan struct{}) {
	w.store.mu.Lock()
	defer w.store.mu.Unlock()
	if len(w.queued) == 0 {
		w.catchUp()
	}
	if len(w.queued) > 0 {
		response, w.queued = w.queued[0], w.queued[1:]
	}
	return response, w.store.changed
}

// catchUp queues the events that each watch lacks, or ends the watch if they are compacted.
func (w *Stream) catchUp() {
	s := w.store
	w.watches = slices.DeleteFunc(w.watches, func(v *watch) bool {
		if v.next < s.compacted {
			w.queued = append(w.queued, &pb.WatchResponse{Header: &pb.ResponseHeader{}, WatchId: v.id, Canceled: true, CompactRevision: s.compacted})
			return true
		}
		var events []*mvccpb.Event
		for ; v.next <= s.revision(); v.next++ {
			for _, event := range s.changes[v.next] {
				if !v.PrevKv {
					event = &mvccpb.Event{Type: event.Type, Kv: event.Kv}
				}
				if within(string(event.Kv.Key), v.Key, v.RangeEnd) {
					events = append(events, event)
				}
			}
		}
		if len(events) > 0 {
			w.queued = append(w.queued, &pb.WatchResponse{Header: s.header(), WatchId: v.id, Events: events})
		}
		return false
	})
}
