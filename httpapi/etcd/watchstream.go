package etcd

import (
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/seeded"
	"github.com/leasehold/leasehold/httpapi/internal/keyfilter"
)

const (
	// allWatches is the watch ID of a response that is about no single watch.
	allWatches = -1
	// maxWatches bounds the watches of one stream. A kube-apiserver with its watch cache has one.
	maxWatches = 10_000
)

// watchService is etcd's service Watch for this store. A router stands before it.
type watchService struct {
	node             Node
	keys             Keyspace
	progressInterval time.Duration
	open             prometheus.Gauge
	caches           *atomic.Int64
	stopping         <-chan struct{}
}

// watchStream is one stream with its watches. One goroutine owns it and sends all its responses.
type watchStream struct {
	*watchService
	stream   pb.Watch_WatchServer
	watches  map[int64]*watch
	nextID   int64
	move     fsm.Move // when the stream began
	revision uint64   // after catchUp, every watch has been sent all its events up to here, and no later one
	pairs    chunk
}

// serve serves one stream until the client ends it, the node stops or loses its quorum, or the Leases move. The error is then "server
// stopped", after which etcd's client resumes at another node. "no leader" would make kube-apiserver list anew.
func (s *watchService) serve(stream pb.Watch_WatchServer) error {
	w := &watchStream{watchService: s, stream: stream, watches: make(map[int64]*watch), move: s.node.State().Move()}
	defer func() {
		for _, watch := range w.watches {
			w.count(watch, -1)
		}
	}()
	serving := s.node.Serving()
	if s.node.Ready() != nil {
		return rpctypes.ErrGRPCStopped
	}
	requests, broken := make(chan *pb.WatchRequest), make(chan error, 1)
	go receive(stream, requests, broken)
	ticker := time.NewTicker(s.progressInterval)
	defer ticker.Stop()
	for {
		changed, err := w.catchUp()
		if err != nil {
			return err
		}
		select {
		case <-changed:
		case request := <-requests:
			err = w.answer(request)
		case <-ticker.C:
			err = w.notifyProgress()
		case <-serving:
			err = rpctypes.ErrGRPCStopped
		case <-s.stopping:
			err = rpctypes.ErrGRPCStopped
		case <-stream.Context().Done():
			err = rpctypes.ErrGRPCWatchCanceled
		case err = <-broken:
		}
		if err != nil {
			return err
		}
	}
}

// receive passes a stream's requests on. The watches go on if the client only closes its sending side.
func receive(stream pb.Watch_WatchServer, requests chan<- *pb.WatchRequest, broken chan<- error) {
	for {
		request, err := stream.Recv()
		if err != nil {
			if err != io.EOF {
				broken <- err
			}
			return
		}
		select {
		case requests <- request:
		case <-stream.Context().Done():
			return
		}
	}
}

// catchUp sends all watches their events up to the node's revision. changed is closed once there may be more. It is nil
// if no watch can get an event, as on kube-apiserver's stream for compactionKey.
func (w *watchStream) catchUp() (changed <-chan struct{}, err error) {
	history := w.node.History()
	_, next, _ := history.After(^uint64(0), 0) // before the revision is read, so that no change falls between
	if w.revision, err = w.present(); err != nil {
		return nil, err
	}
	if seeded.ProgressAhead && len(w.watches) > 0 {
		_ = w.stream.Send(&pb.WatchResponse{Header: header(w.revision), WatchId: allWatches})
	}
	for _, watch := range w.watches {
		if len(watch.spans) > 0 {
			changed = next
		}
		if err := w.sendEvents(watch); err != nil {
			return nil, err
		}
	}
	return changed, nil
}

// present returns the node's revision, or the error that ends the stream once the Leases have moved.
func (w *watchStream) present() (uint64, error) {
	state := w.node.State()
	if m := state.Move(); m.Phase != fsm.Own || m.Revision != w.move.Revision {
		return 0, rpctypes.ErrGRPCStopped
	}
	return state.Revision(), nil
}

// count adds a watch to the numbers of open ones, or with -1 takes it out.
func (w *watchStream) count(watch *watch, n int64) {
	w.open.Add(float64(n))
	if watch.progressNotify && len(watch.spans) > 0 {
		w.caches.Add(n)
	}
}

// sendEvents moves a watch up to w.revision, or cancels it if the history has lost its next event.
func (w *watchStream) sendEvents(watch *watch) error {
	history, filter := w.node.History(), keyfilter.New(w.node, watch.key)
	for watch.cursor < w.revision {
		w.pairs.reset()
		events, err := watch.next(history, w.revision, &filter, &w.pairs)
		if errors.Is(err, fsm.ErrExpired) {
			return w.cancel(watch.id, history.Oldest()+1)
		}
		if len(events) > 0 {
			err = w.stream.Send(&pb.WatchResponse{Header: header(w.revision), WatchId: watch.id, Events: events})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (w *watchStream) answer(request *pb.WatchRequest) error {
	switch {
	case request.GetCreateRequest() != nil:
		return w.create(request.GetCreateRequest())
	case request.GetCancelRequest() != nil:
		return w.cancel(request.GetCancelRequest().WatchId, 0)
	case request.GetProgressRequest() != nil:
		return w.answerProgress()
	}
	return nil
}

func (w *watchStream) create(request *pb.WatchCreateRequest) error {
	revision, err := w.present()
	if err != nil {
		return err
	}
	if reason := w.refusal(request); reason != "" {
		return w.stream.Send(&pb.WatchResponse{Header: header(revision), WatchId: allWatches, Created: true, Canceled: true, CancelReason: reason})
	}
	id := request.WatchId
	if id == 0 {
		for w.watches[w.nextID] != nil {
			w.nextID++
		}
		id = w.nextID
		w.nextID++
	}
	watch := newWatch(id, request, w.keys, revision)
	if watch.reachedCut(w.move) {
		watch.cursor = w.move.Base
	}
	w.watches[id] = watch
	w.count(watch, 1)
	return w.stream.Send(&pb.WatchResponse{Header: header(revision), WatchId: id, Created: true})
}

// refusal returns why a watch cannot be created, "" if it can.
func (w *watchStream) refusal(request *pb.WatchCreateRequest) string {
	switch end := string(request.RangeEnd); {
	case request.StartRevision < 0:
		return rpctypes.ErrCompacted.Error()
	case end != "" && end != "\x00" && end <= string(request.Key):
		return "mvcc: watcher range is empty"
	case request.WatchId != 0 && w.watches[request.WatchId] != nil:
		return "mvcc: duplicate watch ID provided on the WatchStream"
	case len(w.watches) >= maxWatches:
		return fmt.Sprintf("a stream may have at most %d watches", maxWatches)
	}
	return ""
}

// cancel ends a watch. A compactRevision above 0 is the first from which a watch can start, and becomes 410 Expired.
func (w *watchStream) cancel(id int64, compactRevision uint64) error {
	if w.watches[id] == nil {
		return nil
	}
	w.count(w.watches[id], -1)
	delete(w.watches, id)
	return w.stream.Send(&pb.WatchResponse{Header: header(w.revision), WatchId: id, Canceled: true, CompactRevision: int64(compactRevision)})
}

// answerProgress tells all watches at once how far they are. It sends nothing while one of them begins beyond this
// node's revision, since its client would go back.
func (w *watchStream) answerProgress() error {
	if _, err := w.catchUp(); err != nil || len(w.watches) == 0 {
		return err
	}
	for _, watch := range w.watches {
		if watch.cursor > w.revision {
			return nil
		}
	}
	return w.stream.Send(&pb.WatchResponse{Header: header(w.revision), WatchId: allWatches})
}

// notifyProgress tells each watch that asked for it how far it is.
func (w *watchStream) notifyProgress() error {
	for _, watch := range w.watches {
		if watch.progressNotify && watch.cursor == w.revision {
			if err := w.stream.Send(&pb.WatchResponse{Header: header(w.revision), WatchId: watch.id}); err != nil {
				return err
			}
		}
	}
	return nil
}
