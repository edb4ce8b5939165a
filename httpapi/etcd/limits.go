package etcd

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/httpapi/internal/share"
)

// limits lets small calls go before costly ones. All calls come from kube-apiserver, so their kinds stand in for users.
type limits struct {
	places *share.Pool // calls in progress
	values *share.Pool // bytes of the large transactions in progress or waiting
	work   *share.Pool // bytes of those in progress; it keeps the proposer's queue short
	seats  *share.Pool // for large reads
	report *share.Report
	wait   time.Duration
}

// The kinds of calls, as the log names them.
const (
	smallCalls  = "small calls"
	largeWrites = "large writes"
	largeReads  = "large reads"
)

const (
	// workBytes is the capacity of limits.work.
	workBytes = 1 << 20
	// freeRead is how many bytes of keys and values a read collects without a seat.
	freeRead = 16 << 10
)

// errHeldBack is etcd's own refusal. Its client does not repeat the call, and kube-apiserver answers 500. With Unavailable the client would
// repeat a read at once, up to 100 times.
var errHeldBack = rpctypes.ErrGRPCRequestTooManyRequests

func newLimits(c *Config) *limits {
	report := share.NewReport(prometheus.CounterOpts{
		Name: "leasehold_etcd_held_back_total", Help: "Calls on the etcd port that were rejected because of overload, by the limit reached: requests (calls in flight), bodies (bytes of values in memory), large-writes (concurrent large writes) or processors (CPUs for large reads).",
	}, c.Logger)
	queue := max(1, c.MaxInFlight/4) // these claims hold places, and leave half to small calls
	return &limits{
		places: share.NewPool(share.Config{Name: "requests", Capacity: int64(c.MaxInFlight), MaxWaiting: c.MaxInFlight}, report),
		values: share.NewPool(share.Config{Name: "bodies", Capacity: c.MaxBodyBytes}, report),
		work:   share.NewPool(share.Config{Name: "large-writes", Capacity: workBytes, MaxWaiting: queue}, report),
		seats:  share.NewPool(share.Processors("processors", queue), report),
		report: report, wait: cluster.TimingOf(c.ElectionTimeout).QueueWait,
	}
}

// call holds the parts of the limits that a unary call has taken.
type call struct{ place, value, work share.Ticket }

// enter waits until a call may run, or returns errHeldBack. The caller must call leave in either case.
func (l *limits) enter(ctx context.Context, c *call, request any, arrived time.Time) error {
	kind, size := kindOf(request)
	until := arrived.Add(l.wait)
	// gRPC has read the value already, so it cannot wait for memory.
	if kind == largeWrites && l.values.Take(ctx, &c.value, share.Claim{User: kind, Weight: size, Until: arrived}) != nil ||
		l.places.Take(ctx, &c.place, share.Claim{User: kind, Weight: 1, Until: until}) != nil ||
		kind == largeWrites && l.work.Take(ctx, &c.work, share.Claim{User: kind, Weight: size, Until: until}) != nil {
		return errHeldBack
	}
	return nil
}

func (c *call) leave() {
	c.work.Release()
	c.place.Release()
	c.value.Release()
}

// kindOf returns the kind of a call, and the bytes that it puts.
func kindOf(request any) (kind string, size int64) {
	switch r := request.(type) {
	case *pb.TxnRequest:
		for _, op := range r.Success {
			size += int64(len(op.GetRequestPut().GetValue()))
		}
		if size > share.Small {
			return largeWrites, size
		}
	case *pb.RangeRequest:
		if len(r.RangeEnd) > 0 && !r.CountOnly {
			return largeReads, 0
		}
	}
	return smallCalls, size
}

// sit takes a seat for a read, or returns errHeldBack. A stream that has begun is not refused: its client would ask for all of it again.
func (l *limits) sit(ctx context.Context, seat *share.Ticket, request *pb.RangeRequest, begun bool) error {
	kind, _ := kindOf(request)
	claim := share.Claim{User: kind, Weight: 1}
	if !begun {
		claim.Until = time.Now().Add(l.wait)
	}
	if l.seats.Take(ctx, seat, claim) != nil {
		return errHeldBack
	}
	return nil
}
