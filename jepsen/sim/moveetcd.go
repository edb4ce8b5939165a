package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/leasehold/leasehold/httpapi/etcd"
	"github.com/leasehold/leasehold/jepsen/sim/internal/etcdmodel"
)

// Keys of the main etcd.
const (
	leasePrefix     = "/registry/leases/"
	leaseEnd        = "/registry/leases0"
	ownPrefix       = "/registry/leasehold/"
	gateKey         = ownPrefix + "gate"
	namespacePrefix = "/registry/namespaces/"
	secretKey       = "/registry/secrets/sim/token"
	compactionKey   = "compact_rev_key"
)

var errEtcdAway = status.Error(codes.Unavailable, "simulated network: the main etcd is unreachable")

// mainEtcd is the model of the main etcd with its faults.
type mainEtcd struct {
	*etcdmodel.Store
	trial *moveTrial

	order     sync.Mutex     // held during a transaction; guards what follows
	gateSince int64          // the gate's mod_revision
	rewritten map[int64]bool // revisions of the mover's and the seal's writes

	mu        sync.Mutex // guards what follows
	late      []*pb.TxnRequest
	awayUntil map[string]time.Time // by node; "" stands for all
}

func newMainEtcd(t *moveTrial) *mainEtcd {
	e := &mainEtcd{Store: etcdmodel.New(), trial: t, rewritten: make(map[int64]bool), awayUntil: make(map[string]time.Time)}
	e.putOther(namespacePrefix + "sim")
	e.putOther(secretKey)
	return e
}

// putOther writes a key that does not move.
func (e *mainEtcd) putOther(key string) {
	_, err := e.Txn(&pb.TxnRequest{Success: []*pb.RequestOp{putOp(key, []byte("other"))}})
	e.trial.fail(err)
}

// disturb writes other keys, compacts, and cuts nodes off, until the round ends.
func (e *mainEtcd) disturb(round context.Context) {
	t := e.trial
	for sleep(round, time.Duration(rand.ExpFloat64()*float64(t.plan.FaultEvery)/8)) {
		switch e.putOther(secretKey); rand.N(8) {
		case 0, 1, 2:
			t.note("etcd", "compacts")
			e.Compact(rand.N[int64](4))
		case 3:
			from, lasts := []string{"", t.anyNode()}[rand.N(2)], spread(rand.Float64(), 50*ms, 4*time.Second)
			t.note("etcd", "is unreachable for", lasts, from)
			t.count("faults.partition-one")
			e.mu.Lock()
			e.awayUntil[from] = time.Now().Add(lasts)
			e.mu.Unlock()
		}
	}
}

func (e *mainEtcd) reaches(node string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.trial.round.Load() == nil || time.Now().After(e.awayUntil[""]) && time.Now().After(e.awayUntil[node])
}

// apply does a transaction of a node or the operator.
func (e *mainEtcd) apply(request *pb.TxnRequest) (*pb.TxnResponse, error) {
	e.order.Lock()
	defer e.order.Unlock()
	response, err := e.Txn(request)
	if err != nil || !response.Succeeded || !writes(request) {
		return response, err
	}
	if steers(request) {
		e.rewritten[response.Header.Revision] = true
	}
	read, _ := e.Range(&pb.RangeRequest{Key: []byte(gateKey)}) // the present cannot fail
	if gate := only(read); gate.GetModRevision() != e.gateSince {
		e.gateSince = gate.GetModRevision()
		e.trial.gateWritten(etcd.Gate(gate.GetValue()))
	}
	return response, nil
}

func (e *mainEtcd) rewrote(revision int64) bool {
	e.order.Lock()
	defer e.order.Unlock()
	return e.rewritten[revision]
}

// hold keeps a write back whose caller has given up. It arrives after some seconds, or just before a write of the mover.
func (e *mainEtcd) hold(request *pb.TxnRequest) {
	e.mu.Lock()
	e.late = append(e.late, request)
	e.mu.Unlock()
	e.trial.bed.spawn(func(context.Context) {
		if sleep(e.trial.ctx, spread(rand.Float64(), time.Second, 20*time.Second)) {
			e.release(func(held *pb.TxnRequest) bool { return held == request })
		}
	})
}

func (e *mainEtcd) release(chosen func(*pb.TxnRequest) bool) {
	var arrived []*pb.TxnRequest
	e.mu.Lock()
	e.late = slices.DeleteFunc(e.late, func(request *pb.TxnRequest) bool {
		if !chosen(request) {
			return false
		}
		arrived = append(arrived, request)
		return true
	})
	e.mu.Unlock()
	for _, request := range arrived {
		response, _ := e.apply(request) // nobody waits for the answer
		e.trial.note("etcd", "gets a late write:", describeTxn(request), response.GetSucceeded(), response.GetHeader().GetRevision())
		if response.GetSucceeded() {
			e.trial.reach(lateWriteApplied)
		} else {
			e.trial.reach(lateWriteVoided)
		}
	}
}

// client returns a node's client of etcd, or with nil the operator's.
func (e *mainEtcd) client(n *trialNode) *etcd.Main {
	c := &etcdConn{mainEtcd: e, node: n, who: "operator"}
	if n != nil {
		c.who = n.id
	}
	return etcd.NewMain(c, c, "")
}

// etcdConn is a connection to the main etcd. It fails the trial at a call that Leasehold must not make.
type etcdConn struct {
	*mainEtcd
	node *trialNode // nil for the operator
	who  string
}

// travel takes a message to or from etcd. A dead process sends and receives none.
func (c *etcdConn) travel(ctx context.Context, when, name string) error {
	lost := c.node != nil && c.node.pass(when, "etcd "+name)
	if !sleep(ctx, c.trial.plan.Link/2+rand.N(c.trial.plan.Link)) {
		return status.FromContextError(ctx.Err()).Err()
	}
	if lost || c.node != nil && c.node.dead() || !c.reaches(c.who) {
		return errEtcdAway
	}
	return nil
}

// Invoke implements grpc.ClientConnInterface.
func (c *etcdConn) Invoke(ctx context.Context, method string, request, reply any, _ ...grpc.CallOption) error {
	if err := c.travel(ctx, "send", method); err != nil {
		return err
	}
	var response proto.Message
	var err error
	switch request := proto.Clone(request.(proto.Message)).(type) {
	case *pb.RangeRequest:
		if !request.CountOnly || !strings.HasPrefix(string(request.Key), namespacePrefix) { // by which start recognizes a cluster's etcd
			c.permit(request.Key, request.RangeEnd)
		}
		response, err = c.Range(request)
	case *pb.TxnRequest:
		c.permitTxn(request)
		response, err = c.txn(ctx, request)
	case *pb.StatusRequest:
		response = &pb.StatusResponse{Version: "3.7.0"}
	default:
		err = fmt.Errorf("%s made an unexpected call to the main etcd: %s", c.who, method)
		c.trial.fail(err)
	}
	if errors.Is(err, rpctypes.ErrGRPCCompacted) {
		c.trial.reach(copyOutlasted)
	}
	if lost := c.travel(ctx, "answer", method); lost != nil {
		return lost
	}
	if err == nil {
		proto.Merge(reply.(proto.Message), response)
	}
	return err
}

// txn does a transaction. During faults a write may be refused, lose its answer, or arrive late.
func (c *etcdConn) txn(ctx context.Context, request *pb.TxnRequest) (*pb.TxnResponse, error) {
	t, trouble := c.trial, c.trial.course.Trouble/10
	if steers(request) {
		trouble *= 10
		opens := strings.HasPrefix(string(request.Success[0].GetRequestPut().GetValue()), "open") // a late write does most harm just before
		c.release(func(*pb.TxnRequest) bool { return opens && rand.N(4) > 0 || rand.N(8) == 0 })
	}
	if !writes(request) || t.round.Load() == nil || rand.Float64() >= trouble {
		response, err := c.apply(request)
		if steers(request) {
			t.note(c.who, "writes to etcd:", describeTxn(request), response.GetSucceeded(), response.GetHeader().GetRevision())
		}
		return response, err
	}
	switch rand.N(5) {
	case 0:
		t.note("etcd", "refuses", c.who, describeTxn(request))
		return nil, rpctypes.ErrGRPCNoSpace
	case 1:
		t.note("etcd", "drops its response to", c.who, describeTxn(request))
		t.count("faults.loss")
		_, _ = c.apply(request)
	default:
		t.note("etcd", "delays a write from", c.who, describeTxn(request))
		t.count("faults.delay")
		c.hold(request)
	}
	sleep(ctx, spread(rand.Float64(), 10*ms, 2*time.Second))
	return nil, rpctypes.ErrGRPCTimeout
}

func (c *etcdConn) permit(key, end []byte) {
	from, to := string(key), string(end)
	moves := slices.ContainsFunc(append(keyspace.Prefixes(), ownPrefix), func(prefix string) bool { return strings.HasPrefix(from, prefix) })
	if !(moves && to <= leaseEnd && to != "\x00" || from == compactionKey && to == "") {
		c.trial.fail(fmt.Errorf("%s accessed a forbidden key range in the main etcd: %q to %q", c.who, from, to))
	}
}

func (c *etcdConn) permitTxn(request *pb.TxnRequest) {
	for _, compare := range request.Compare {
		c.permit(compare.Key, compare.RangeEnd)
	}
	for _, op := range slices.Concat(request.Success, request.Failure) {
		switch read, remove := op.GetRequestRange(), op.GetRequestDeleteRange(); {
		case read != nil:
			c.permit(read.Key, read.RangeEnd)
		case remove != nil:
			c.permit(remove.Key, remove.RangeEnd)
		case op.GetRequestTxn() != nil:
			c.permitTxn(op.GetRequestTxn())
		case string(op.GetRequestPut().Key) == compactionKey:
			c.trial.fail(fmt.Errorf("%s wrote the read-only key %s in the main etcd", c.who, compactionKey))
		default:
			c.permit(op.GetRequestPut().Key, nil)
		}
	}
}

// NewStream implements grpc.ClientConnInterface.
func (c *etcdConn) NewStream(ctx context.Context, _ *grpc.StreamDesc, method string, _ ...grpc.CallOption) (grpc.ClientStream, error) {
	if method != pb.Watch_Watch_FullMethodName {
		c.trial.fail(fmt.Errorf("%s made an unexpected call to the main etcd: %s", c.who, method))
	}
	return &etcdStream{ctx: ctx, conn: c, watches: c.Watch()}, c.travel(ctx, "send", method)
}

// etcdStream is a node's stream of watches. It breaks when a message is lost.
type etcdStream struct {
	grpc.ClientStream // nil: nobody calls the other methods
	ctx               context.Context
	conn              *etcdConn
	watches           *etcdmodel.Stream
}

func (s *etcdStream) SendMsg(message any) error {
	request := proto.CloneOf(message.(*pb.WatchRequest))
	if create := request.GetCreateRequest(); create != nil {
		s.conn.permit(create.Key, create.RangeEnd)
	}
	err := s.conn.travel(s.ctx, "send", "watch")
	if err == nil {
		s.watches.Send(request)
	}
	return err
}

func (s *etcdStream) RecvMsg(message any) error {
	for {
		response, changed := s.watches.Next()
		if response != nil {
			if response.CompactRevision > 0 {
				s.conn.trial.reach(copyOutlasted)
			}
			proto.Merge(message.(proto.Message), response)
			return s.conn.travel(s.ctx, "answer", "watch")
		}
		select {
		case <-changed:
		case <-s.ctx.Done():
			return status.FromContextError(s.ctx.Err()).Err()
		}
	}
}

func writes(request *pb.TxnRequest) bool {
	return slices.ContainsFunc(request.Success, func(op *pb.RequestOp) bool { return op.GetRequestRange() == nil })
}

// steers reports whether a transaction is a write of the mover or the operator, and no mere stamp.
func steers(request *pb.TxnRequest) bool {
	return writes(request) && request.Success[0].GetRequestTxn() == nil && string(request.Success[0].GetRequestPut().GetKey()) != ownPrefix+"stamp"
}

// describeTxn returns the first writes of a transaction, for the trace.
func describeTxn(request *pb.TxnRequest) (ops []string) {
	for _, op := range request.Success[:min(len(request.Success), 8)] {
		switch put := op.GetRequestPut(); {
		case op.GetRequestTxn() != nil:
			ops = append(ops, describeTxn(op.GetRequestTxn())...)
		case put != nil:
			ops = append(ops, fmt.Sprintf("%s=%.30s", strings.TrimPrefix(string(put.Key), "/registry/"), nameOfValue(put.Value)))
		default:
			ops = append(ops, fmt.Sprintf("delete %s", op.GetRequestDeleteRange().GetKey()))
		}
	}
	return ops
}
