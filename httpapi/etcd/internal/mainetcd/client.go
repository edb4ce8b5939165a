package mainetcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"path"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/seeded"
)

// The resources that can move.
const (
	Leases     = "leases"
	Candidates = "leasecandidates"
)

// Resources returns the resources that move, in the order of their keys.
func Resources(candidates bool) []string {
	if candidates {
		return []string{Candidates, Leases}
	}
	return []string{Leases}
}

// MaxValue is the size of the largest value that moves, in bytes: the limit of package store, to which a test ties it.
const MaxValue = 3 << 19

const (
	// etcd counts all remaining keys for each page, so the pages of a long list grow until there are about maxPages.
	firstPage   = 2000
	maxPages    = 25
	pageTimeout = 30 * time.Second

	// maxMembers is the size of the largest etcd cluster that its manual advises.
	maxMembers = 7

	// A batch of writes stays below etcd's default limits for a transaction: 128 operations and 1.5 MiB.
	batchOps   = 100
	batchBytes = 512 << 10
)

var anySize = grpc.MaxCallRecvMsgSize(math.MaxInt32)

// Client calls the main etcd. It repeats no write whose outcome is unknown.
type Client struct {
	calls, bulk pb.KVClient
	watches     pb.WatchClient
	maintenance pb.MaintenanceClient
	prefix      string
}

// New returns a Client for kube-apiserver's --etcd-prefix. Lists and watches use bulk, so that writes on calls do not queue behind them.
func New(calls, bulk grpc.ClientConnInterface, prefix string) *Client {
	calls, bulk = SkipLearners(calls), SkipLearners(bulk)
	return &Client{
		calls: pb.NewKVClient(calls), bulk: pb.NewKVClient(bulk), watches: pb.NewWatchClient(bulk), maintenance: pb.NewMaintenanceClient(bulk),
		prefix: prefix,
	}
}

// Version returns the version of one member, such as 3.5.7.
func (c *Client) Version(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, pageTimeout)
	defer cancel()
	status, err := withLeader(ctx, c.maintenance.Status, &pb.StatusRequest{})
	return status.GetVersion(), err
}

// Prefix returns the prefix of a resource's keys.
func (c *Client) Prefix(resource string) string { return path.Join("/", c.prefix, resource) + "/" }

// End returns the first key after all those with a prefix that ends in a slash.
func End(prefix string) string { return strings.TrimSuffix(prefix, "/") + "0" }

// Key returns the key of an object.
func (c *Client) Key(key fsm.Key) string { return c.Prefix(key.Resource) + key.String() }

// Parse returns the name of the object under a key. ok is false if the key belongs to none of resources.
func (c *Client) Parse(key []byte, resources []string) (_ fsm.Key, ok bool) {
	for _, resource := range resources {
		if rest, found := strings.CutPrefix(string(key), c.Prefix(resource)); found {
			namespace, name, _ := strings.Cut(rest, "/")
			return fsm.Key{Resource: resource, Namespace: namespace, Name: name}, true
		}
	}
	return fsm.Key{}, false
}

// Range reads without a look at the gate: a past revision, or keys that no client gets.
func (c *Client) Range(ctx context.Context, request *pb.RangeRequest) (*pb.RangeResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, pageTimeout)
	defer cancel()
	return withLeader(ctx, c.bulk.Range, request)
}

// List passes the objects of resources at a revision to visit, in pages. A page's Count includes the later pages of its resource.
func (c *Client) List(ctx context.Context, resources []string, revision int64, visit func(page *pb.RangeResponse) error) error {
	for _, resource := range resources {
		prefix := c.Prefix(resource)
		if err := c.Pages(ctx, &pb.RangeRequest{Key: []byte(prefix), RangeEnd: []byte(End(prefix)), Revision: revision}, visit); err != nil {
			return err
		}
	}
	return nil
}

// Pages passes a range to visit in pages. The request must name a revision.
func (c *Client) Pages(ctx context.Context, request *pb.RangeRequest, visit func(page *pb.RangeResponse) error) error {
	request = proto.CloneOf(request)
	for request.Limit = firstPage; ; {
		page, err := c.Range(ctx, request)
		if err != nil {
			return err
		}
		if err := visit(page); err != nil || !page.More || len(page.Kvs) == 0 {
			return err
		}
		request.Key = fmt.Appendf(nil, "%s\x00", page.Kvs[len(page.Kvs)-1].Key)
		request.Limit = max(request.Limit, page.Count/maxPages)
	}
}

// Watch opens a stream of watches. It ends if its member of etcd loses the leader, where it would otherwise fall silent.
func (c *Client) Watch(ctx context.Context) (*WatchStream, error) {
	open := func() (pb.Watch_WatchClient, error) { return c.watches.Watch(requireLeader(ctx), anySize) }
	first, err := open()
	if err != nil {
		return nil, err
	}
	return &WatchStream{open: open, current: first}, nil
}

// WatchOne opens a stream with one watch, at the first member that confirms it in time. The stream ends with ctx.
func (c *Client) WatchOne(ctx context.Context, create *pb.WatchCreateRequest) (stream *WatchStream, err error) {
	for attempt := range maxMembers {
		open, cancel := context.WithCancel(ctx)
		late := time.AfterFunc(firstLook<<attempt, cancel)
		stream, err = c.watchOne(open, create)
		if late.Stop() && err == nil {
			context.AfterFunc(ctx, cancel)
			return stream, nil
		}
		cancel()
	}
	return nil, cmp.Or(err, context.DeadlineExceeded)
}

func (c *Client) watchOne(ctx context.Context, create *pb.WatchCreateRequest) (*WatchStream, error) {
	stream, err := c.Watch(ctx)
	if err != nil {
		return nil, err
	}
	_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}) // Recv has the cause
	created, err := stream.Recv()
	if err == nil && created.Canceled {
		err = fmt.Errorf("the main etcd rejected the watch: %s", created.CancelReason)
	}
	return stream, err
}

// requireLeader makes a member that has no leader refuse a call before it does anything: see newUnaryInterceptor in etcd's v3rpc.
func requireLeader(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader)
}

// withLeader calls one member after the other until one has a leader. If none seems to, as during an election, it waits at the next.
func withLeader[Request, Response any](ctx context.Context, call func(context.Context, Request, ...grpc.CallOption) (Response, error), request Request) (Response, error) {
	for range maxMembers {
		if response, err := call(requireLeader(ctx), request, anySize); !errors.Is(err, rpctypes.ErrGRPCNoLeader) {
			return response, err
		}
	}
	return call(ctx, request, anySize)
}

// Write does ops in stamped batches while a claim holds. After each it calls done with the number so far, and stops at done's error.
// After any error the caller needs a new claim: a batch whose outcome is unknown could still arrive.
func (c *Client) Write(ctx context.Context, claim Claim, ops []*pb.RequestOp, done func(int) error) error {
	compare := c.holds(claim)
	if seeded.MoveNoClaim {
		compare = c.sortsBefore(anyClosedGate)
	}
	return inBatches(ops, done, func(batch []*pb.RequestOp) error {
		_, err := c.write(ctx, compare, append(batch, c.stamp())...)
		return err
	})
}

func inBatches(ops []*pb.RequestOp, done func(int) error, write func(batch []*pb.RequestOp) error) error {
	for from := 0; from < len(ops); {
		to, size := from+1, proto.Size(ops[from])
		for ; to < len(ops) && to-from < batchOps; to++ {
			if size += proto.Size(ops[to]); size > batchBytes {
				break
			}
		}
		if err := write(ops[from:to:to]); err != nil {
			return err
		}
		if err := done(to); err != nil {
			return err
		}
		from = to
	}
	return nil
}

// IsDelete reports whether the key and value of an event are those of a deletion.
func IsDelete(kv *mvccpb.KeyValue) bool { return kv.Version == 0 }

// Put returns the operation that writes a key.
func Put(key string, value []byte) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(key), Value: value}}}
}

// Delete returns the operation that deletes a key.
func Delete(key string) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: []byte(key)}}}
}

func get(request *pb.RangeRequest) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: request}}
}

func nested(request *pb.TxnRequest) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: request}}
}

func hasValue(key, value string) *pb.Compare {
	return &pb.Compare{Key: []byte(key), Target: pb.Compare_VALUE, TargetUnion: &pb.Compare_Value{Value: []byte(value)}}
}
