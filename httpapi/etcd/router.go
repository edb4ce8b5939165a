package etcd

import (
	"context"
	"errors"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/store"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/etcd/internal/mainetcd"
	"github.com/leasehold/leasehold/httpapi/etcd/internal/move"
)

// holdLimit is how long a call waits while neither store takes it.
const holdLimit = 5 * time.Second

var (
	errNotStarted = status.Error(codes.FailedPrecondition,
		"the Leases are in the main etcd, and no migration is in progress: run `leasehold move start` before setting kube-apiserver's --etcd-servers-overrides. "+
			"If you already migrated and did not roll back, Leasehold has lost its data: restore a backup, or see \"After a restore\" in docs/reference/live-migration.md")
	errNoMain = status.Error(codes.FailedPrecondition, "the Leases are in the main etcd, and this node was started without --move-etcd-endpoints")
)

// router passes each call to the store that holds the Leases: this one, or the main etcd during a move.
//
// The node's own record only chooses which store to ask first. The store itself refuses a call that is not its own: the main etcd by the
// gate, the log by the outcome Moved, a read by the phase after its barrier. The router repeats only such a refusal.
type router struct {
	*kvService
	pb.UnimplementedWatchServer
	watches *watchService
	main    *mainetcd.Client // nil if no move is configured
}

// Txn creates, updates or deletes one object if it has the revision that the client names.
func (r *router) Txn(ctx context.Context, request *pb.TxnRequest) (*pb.TxnResponse, error) {
	if !isAboutOneKey(request) {
		return nil, errTxnForm
	}
	return route(ctx, r, func() (*pb.TxnResponse, error) { return r.kvService.txn(ctx, request) },
		func(via relay) (*pb.TxnResponse, error) { return via.txn(ctx, request) })
}

// Range answers a read in one message.
func (r *router) Range(ctx context.Context, request *pb.RangeRequest) (*pb.RangeResponse, error) {
	return r.read(ctx, request, nil)
}

// RangeStream answers a read in chunks, and holds one at a time. Only the last has header, count and more.
func (r *router) RangeStream(request *pb.RangeRequest, stream pb.KV_RangeStreamServer) error {
	send := func(part *pb.RangeResponse) error { return stream.Send(&pb.RangeStreamResponse{RangeResponse: part}) }
	last, err := r.read(stream.Context(), request, send)
	if err != nil {
		return err
	}
	return send(last)
}

// read passes full chunks to send, unless that is nil, and returns the rest. A store refuses a read before its first chunk.
func (r *router) read(ctx context.Context, request *pb.RangeRequest, send func(*pb.RangeResponse) error) (*pb.RangeResponse, error) {
	if err := checkRange(request); err != nil {
		return nil, err
	}
	return route(ctx, r, func() (*pb.RangeResponse, error) { return r.kvService.read(ctx, request, send) },
		func(via relay) (*pb.RangeResponse, error) { return via.read(ctx, request, send) })
}

// Watch serves a stream for one phase. It then ends with "server stopped", and etcd's client resumes its watches.
func (r *router) Watch(stream pb.Watch_WatchServer) error {
	_, err := route(stream.Context(), r, func() (any, error) { return nil, r.watches.serve(stream) },
		func(via relay) (any, error) { return nil, via.watch(stream, r.watches.stopping) })
	if errors.Is(err, cluster.ErrUnavailable) {
		return rpctypes.ErrGRPCStopped
	}
	return err
}

// route calls own or relayed. If that store refuses, it waits for the next phase and tries again.
func route[T any](ctx context.Context, r *router, own func() (T, error), relayed func(relay) (T, error)) (answer T, err error) {
	for {
		state, err := r.stateToRouteBy(ctx)
		if err != nil {
			return answer, err
		}
		m := state.Move()
		switch {
		case m.Phase == fsm.Own:
			answer, err = own()
		case m.Phase == fsm.Leaving:
			err = store.ErrMoved
		case r.main == nil:
			err = errNoMain
		default:
			answer, err = relayed(relay{r.kvService, r.main, m, mainetcd.Open(m.Epoch, cluster.ClusterIDOf(state).Name)})
		}
		if err == nil {
			return answer, nil
		}
		if err := r.hold(ctx, state, err); err != nil {
			return answer, err
		}
	}
}

// stateToRouteBy returns the node's state, or errNotStarted if a kube-apiserver would take this store for the cluster's by mistake.
func (r *router) stateToRouteBy(ctx context.Context) (*fsm.State, error) {
	for fresh := false; ; fresh = true {
		state := r.node.State()
		if state.Move().Phase != fsm.Away && (r.main == nil || !move.Unstarted(state)) {
			return state, nil
		}
		if fresh {
			return nil, errNotStarted
		}
		waiting, cancel := context.WithTimeout(ctx, store.DefaultDeadline)
		err := r.node.Barrier(waiting)
		if cancel(); err != nil {
			return nil, err
		}
	}
}

// hold returns nil once a call that failed with cause may be tried again: it was refused, and the phase is no longer that of state.
func (r *router) hold(ctx context.Context, state *fsm.State, cause error) error {
	refused, byGate := errors.AsType[*mainetcd.GateError](cause)
	if !byGate && !errors.Is(cause, store.ErrMoved) {
		return cause
	}
	if err := checkQuorum(r.node); err != nil {
		return err
	}
	held, cancel := context.WithTimeout(ctx, holdLimit)
	defer cancel()
	switch m := state.Move(); {
	case move.AwaitPhase(held, r.node, m) == nil:
		return nil
	case byGate && refused.Gate != mainetcd.Closed(m.Epoch, cluster.ClusterIDOf(state).Name) && checkQuorum(r.node) == nil:
		return status.Errorf(codes.FailedPrecondition, "%v, which does not match Leasehold's migration state: see `leasehold move status`", refused)
	}
	return cluster.ErrUnavailable
}
