package etcd

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"golang.org/x/sync/errgroup"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/controllers"
	"github.com/leasehold/leasehold/httpapi/etcd/internal/mainetcd"
	"github.com/leasehold/leasehold/httpapi/etcd/internal/move"
)

const (
	// gateInterval is the time between two looks at the gate. A node that lags learns of the cut only by them.
	gateInterval = time.Second
	// lookSpacing is the least time between two looks for the sake of events. It bounds the reads that a busy stream costs etcd.
	lookSpacing = 10 * time.Millisecond
	// lastEventsWait is how long a stream waits after the cut for etcd's last events, without which its watches would have to list anew.
	lastEventsWait = 250 * time.Millisecond
	// dueEventWait is how much longer it waits for an event that etcd is sure to send. A list from kube-apiserver's watch cache waits 3 s.
	dueEventWait = 2 * time.Second
)

// relayedStream joins a client's stream of watches to one of the main etcd.
type relayedStream struct {
	relay
	client pb.Watch_WatchServer
	etcd   *mainetcd.WatchStream
	// refusals has an entry for each watch that etcd has yet to confirm: the response that ends it, or nil. etcd confirms them in order.
	refusals chan *pb.WatchResponse
	sent     atomic.Int64   // the revision of the last event that the client got
	allFrom  atomic.Int64   // the first revision of a watch of all Leases; 0 if there is none
	open     mainetcd.Found // the last look of passResponses that found the gate open
	lookedAt time.Time
}

// watch relays a stream until the phase changes, or the node or etcd fails. It returns a GateError only before it has used the stream.
func (r relay) watch(client pb.Watch_WatchServer, stopping <-chan struct{}) error {
	serving := r.own.node.Serving()
	open, err := r.main.Check(client.Context(), r.gate)
	if isRefusal(err) {
		return err
	} else if err != nil {
		return rpctypes.ErrGRPCStopped
	}
	group, ctx := errgroup.WithContext(client.Context())
	s := &relayedStream{relay: r, client: client, refusals: make(chan *pb.WatchResponse, 128), open: open}
	if s.etcd, err = r.main.Watch(ctx); err == nil {
		group.Go(func() error { return s.passRequests(ctx, serving, stopping) })
		group.Go(func() error { return s.passResponses(ctx) })
		group.Go(func() error { return s.awaitEnd(ctx) })
	}
	_ = group.Wait() // whatever the cause, the client resumes its watches
	return rpctypes.ErrGRPCStopped
}

func (s *relayedStream) passRequests(ctx context.Context, serving, stopping <-chan struct{}) (err error) {
	requests, broken := make(chan *pb.WatchRequest), make(chan error, 1)
	go receive(s.client, requests, broken)
	ticker := time.NewTicker(gateInterval)
	defer ticker.Stop()
	for err == nil {
		select {
		case request := <-requests:
			if create := request.GetCreateRequest(); create != nil {
				err = s.admit(ctx, create)
			}
			if err == nil {
				err = s.etcd.Send(request)
			}
		case <-ticker.C:
			_, err = s.main.Check(ctx, s.gate)
		case err = <-broken:
		case <-serving:
			err = rpctypes.ErrGRPCStopped
		case <-stopping:
			err = rpctypes.ErrGRPCStopped
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	if isRefusal(err) {
		controllers.Pause(ctx, lastEventsWait)
		s.awaitDueEvent(ctx)
	}
	return err
}

// admit narrows a new watch. One that is refused still goes to etcd, for a key without events, so that etcd alone hands out the IDs.
func (s *relayedStream) admit(ctx context.Context, create *pb.WatchCreateRequest) error {
	gate, err := s.main.Check(ctx, s.gate)
	if err != nil {
		return err
	}
	var refusal *pb.WatchResponse
	create.Key, create.RangeEnd, err = s.narrow(create.Key, create.RangeEnd)
	if start := create.StartRevision; err != nil || start > 0 && (start < gate.Since || start > gate.Now+1) {
		// As in read. The client of a watch that narrow refuses lists anew, and gets the reason then.
		refusal = &pb.WatchResponse{Canceled: true, CompactRevision: gate.Now}
		create.Key, create.RangeEnd, create.StartRevision = s.noKey(), nil, 0
	}
	if prefix := s.main.Prefix(mainetcd.Leases); string(create.Key) == prefix && string(create.RangeEnd) == mainetcd.End(prefix) {
		s.allFrom.Store(cmp.Or(create.StartRevision, gate.Now+1))
	}
	select {
	case s.refusals <- refusal:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *relayedStream) passResponses(ctx context.Context) error {
	for {
		response, err := s.etcd.Recv()
		if err != nil {
			return err
		}
		// A client resumes after the revision of such a response. After the cut it can only do so from one before the gate closed.
		if len(response.Events) == 0 && !response.Canceled {
			if _, err := s.main.Check(ctx, s.gate); isRefusal(err) && !response.Created {
				continue
			} else if err != nil {
				return err
			}
		}
		complete, err := s.trim(ctx, response)
		if err != nil {
			return err
		}
		if err := s.client.Send(response); err != nil {
			return err
		}
		if !complete {
			return rpctypes.ErrGRPCStopped
		}
		if n := len(response.Events); n > 0 {
			s.sent.Store(response.Events[n-1].Kv.ModRevision)
		}
		if response.Created {
			if refusal := <-s.refusals; refusal != nil && !response.Canceled { // the client then cancels the watch in etcd
				refusal.Header, refusal.WatchId = response.Header, response.WatchId
				if err := s.client.Send(refusal); err != nil {
					return err
				}
			}
		}
	}
}

// trim removes the events from after the gate closed, and returns an error if none is left. They come from the seal, the way back or a
// direct writer, and reach a node that has not learnt of the cut. One look at the gate covers all events up to then.
func (s *relayedStream) trim(ctx context.Context, response *pb.WatchResponse) (complete bool, err error) {
	events := response.Events
	if len(events) == 0 || events[len(events)-1].Kv.ModRevision <= s.open.Now {
		return true, nil
	}
	time.Sleep(time.Until(s.lookedAt.Add(lookSpacing)))
	s.lookedAt = time.Now()
	found, err := s.main.Check(ctx, s.gate)
	if err == nil {
		s.open = found
		return true, nil
	}
	if !isRefusal(err) || !found.JustClosed(s.open) || events[0].Kv.ModRevision > found.Since {
		return false, err
	}
	response.Events = slices.DeleteFunc(events, func(e *mvccpb.Event) bool { return e.Kv.ModRevision > found.Since })
	return len(response.Events) == len(events), nil
}

// awaitEnd returns an error once the phase has changed.
func (s *relayedStream) awaitEnd(ctx context.Context) error {
	if err := move.AwaitPhase(ctx, s.own.node, s.move); err != nil {
		return err
	}
	m, until := s.own.node.State().Move(), time.Now().Add(lastEventsWait)
	for m.Phase == fsm.Own && uint64(s.sent.Load()) < max(m.Last, m.LastCandidate) && time.Now().Before(until) && ctx.Err() == nil {
		time.Sleep(5 * time.Millisecond)
	}
	s.awaitDueEvent(ctx)
	return rpctypes.ErrGRPCStopped
}

// awaitDueEvent waits while the copy has a change that a watch of all Leases has yet to get. That watch is a kube-apiserver's cache, which
// would otherwise fill anew, and refuse lists meanwhile.
func (s *relayedStream) awaitDueEvent(ctx context.Context) {
	for until := time.Now().Add(dueEventWait); time.Now().Before(until) && ctx.Err() == nil; time.Sleep(5 * time.Millisecond) {
		m, from := s.own.node.State().Move(), s.allFrom.Load()
		if last := int64(m.Last); m.Epoch != s.move.Epoch || from == 0 || from > last || s.sent.Load() >= last {
			return
		}
	}
}

func isRefusal(err error) bool {
	_, refused := errors.AsType[*mainetcd.GateError](err)
	return refused
}
