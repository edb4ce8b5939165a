package sim

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/etcd"
	"github.com/leasehold/leasehold/jepsen/nemesis"
)

// direct stands for the main etcd among the IDs of nodes.
const direct = "etcd"

// busyKeys is the number of Leases that get most calls.
const busyKeys = 4

// apiServer makes the calls of kube-apiservers.
type apiServer struct {
	trial *moveTrial
	keys  []string
	conns map[string]*grpc.ClientConn // by node

	mu        sync.Mutex                  // guards what follows
	known     map[string]*mvccpb.KeyValue // the version of each key that the next write compares
	informers []*informer
}

// newAPIServer creates the Leases in the main etcd.
func newAPIServer(t *moveTrial) *apiServer {
	a := &apiServer{trial: t, conns: make(map[string]*grpc.ClientConn), known: make(map[string]*mvccpb.KeyValue)}
	self := &process{id: nemesis.Client}
	for _, id := range t.bed.nodes {
		conn, err := dialEtcdPort(t.bed.network, self, id)
		t.fail(err)
		a.conns[id] = conn
	}
	for i := range busyKeys + t.course.Idle {
		a.keys = append(a.keys, fmt.Sprintf("%ssim/%03d", leasePrefix, i))
		t.fail(a.write(t.ctx, direct, a.keys[i]))
	}
	return a
}

func dialEtcdPort(n *network, from *process, id string) (*grpc.ClientConn, error) {
	return grpc.NewClient("passthrough:///"+id, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, id string) (net.Conn, error) {
			conn, err := n.dial(ctx, from, id, serviceEtcd)
			if err != nil {
				return nil, err
			}
			return brittleConn{conn}, nil
		}),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: backoff.Config{BaseDelay: 100 * ms, MaxDelay: 100 * ms, Multiplier: 1}, MinConnectTimeout: 2 * time.Second}),
		grpc.WithStaticStreamWindowSize(1<<20), grpc.WithStaticConnWindowSize(1<<20)) // saves the pings
}

// brittleConn closes itself when a write fails. Until a read fails too, gRPC repeats each new call without a pause, and simulated time
// would stand still.
type brittleConn struct{ net.Conn }

func (c brittleConn) Write(p []byte) (int, error) {
	count, err := c.Conn.Write(p)
	if err != nil {
		_ = c.Close()
	}
	return count, err
}

func (a *apiServer) close() {
	a.trial.end()
	for _, conn := range a.conns {
		_ = conn.Close()
	}
}

// work starts calls until ctx ends. No call waits for another.
func (a *apiServer) work(ctx context.Context) {
	t := a.trial
	for sleep(ctx, time.Duration(rand.ExpFloat64()*float64(a.pace()))) {
		via, key := t.anyNode(), a.keys[rand.N(busyKeys)]
		if rand.N(8) == 0 {
			key = a.keys[rand.N(len(a.keys))]
		}
		t.tasks.Go(func() {
			ctx, cancel := context.WithTimeout(t.ctx, spread(rand.Float64(), 100*ms, 7*time.Second))
			defer cancel()
			switch n := rand.N(32); {
			case n < 18 && t.direct.Load():
				_ = a.write(ctx, direct, key)
			case n < 18:
				_ = a.write(ctx, via, key)
			case n < 28:
				_ = a.get(ctx, via, key)
			case n < 31:
				_ = a.list(ctx, via, int64(rand.N(3)*len(a.keys)/3), nil)
			default:
				a.stray(ctx, via)
			}
		})
	}
}

// pace returns the mean time between calls. They crowd around a change of the store, where a node that lags could answer wrongly.
func (a *apiServer) pace() time.Duration {
	if a.trial.where.sincePause() < 500*ms {
		return a.trial.plan.CallEvery / 5
	}
	return a.trial.plan.CallEvery
}

// probe returns nil if a node answers a read, and a write unless the kube-apiservers write directly.
func (a *apiServer) probe(via string) error {
	ctx, cancel := context.WithTimeout(a.trial.ctx, 2*time.Second)
	defer cancel()
	if err := a.get(ctx, via, a.keys[0]); err != nil || a.trial.direct.Load() {
		return err
	}
	return a.write(ctx, via, a.keys[0])
}

// write creates, updates or deletes a Lease if it has the version that a client last saw. A conflict is no error.
func (a *apiServer) write(ctx context.Context, via, key string) error {
	t := a.trial
	a.mu.Lock()
	current := a.known[key]
	a.mu.Unlock()
	to := fmt.Sprint("write-", t.writes.Add(1))
	value := leaseValue(key, to)
	op := putOp(key, value)
	if current != nil && rand.N(8) == 0 {
		to, op = absent, &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: []byte(key)}}}
	}
	request := &pb.TxnRequest{
		Compare: []*pb.Compare{{Key: []byte(key), Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: current.GetModRevision()}}},
		Success: []*pb.RequestOp{op},
		Failure: []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: []byte(key)}}}},
	}
	t.count("operations")
	s := t.history.write(key, nameOf(current), to)
	response, err := a.txn(ctx, via, request)
	t.note(via, "answers", key, s, "of version", current.GetModRevision(), response.GetSucceeded(), response.GetHeader().GetRevision(), err)
	switch {
	case status.Convert(err).Message() == "there is no connection available": // etcd's client sends the write again
		t.history.refused(s)
	case err != nil:
		t.count("operations.info")
	case !response.Succeeded:
		t.history.refused(s)
		a.read(s.begin, key, only(response.Responses[0].GetResponseRange()))
	case to == absent:
		t.history.accepted(s)
		a.learn(key, nil)
	default:
		t.history.accepted(s)
		a.learn(key, &mvccpb.KeyValue{Key: []byte(key), Value: value, ModRevision: response.Header.Revision})
	}
	return err
}

func (a *apiServer) txn(ctx context.Context, via string, request *pb.TxnRequest) (*pb.TxnResponse, error) {
	if via == direct {
		return a.trial.etcd.Txn(request)
	}
	return pb.NewKVClient(a.conns[via]).Txn(ctx, request)
}

func (a *apiServer) get(ctx context.Context, via, key string) error {
	a.trial.count("operations")
	begin := a.trial.history.now()
	response, err := pb.NewKVClient(a.conns[via]).Range(ctx, &pb.RangeRequest{Key: []byte(key)})
	if err == nil {
		a.trial.note(via, "answers", key, "has", nameOf(only(response)), "at", response.Header.Revision)
		a.read(begin, key, only(response))
	}
	return err
}

// listing holds the values of the Leases at a revision.
type listing struct {
	values   map[string]string // by key
	revision int64
}

// list reads all Leases, in pages or with a limit of 0 as a stream, and passes them to use unless that is nil.
func (a *apiServer) list(ctx context.Context, via string, limit int64, use func(listing)) error {
	t := a.trial
	t.count("operations")
	begin, found := t.history.now(), make(map[string]*mvccpb.KeyValue)
	request := &pb.RangeRequest{Key: []byte(leasePrefix), RangeEnd: []byte(leaseEnd), Limit: limit}
	for more := true; more; {
		page, err := a.page(ctx, via, request)
		if err != nil {
			return err
		}
		if more = page.More; request.Revision == 0 {
			request.Revision = page.Header.Revision
		}
		for _, kv := range page.Kvs {
			found[string(kv.Key)], request.Key = kv, fmt.Appendf(nil, "%s\x00", kv.Key)
		}
	}
	l := listing{make(map[string]string), request.Revision}
	for _, key := range a.keys {
		a.read(begin, key, found[key])
		l.values[key] = nameOf(found[key])
	}
	t.note(via, "lists at", l.revision, l.values[a.keys[0]], l.values[a.keys[1]], l.values[a.keys[2]], l.values[a.keys[3]])
	if use != nil {
		use(l)
	}
	return nil
}

func (a *apiServer) page(ctx context.Context, via string, request *pb.RangeRequest) (*pb.RangeResponse, error) {
	if via == direct {
		return a.trial.etcd.Range(request)
	}
	kv := pb.NewKVClient(a.conns[via])
	if request.Limit > 0 {
		return kv.Range(ctx, request)
	}
	whole := &pb.RangeResponse{}
	stream, err := kv.RangeStream(ctx, request)
	for err == nil {
		var part *pb.RangeStreamResponse
		if part, err = stream.Recv(); err == nil {
			whole.Header, whole.Kvs = part.RangeResponse.Header, append(whole.Kvs, part.RangeResponse.Kvs...)
		}
	}
	if err == io.EOF {
		return whole, nil
	}
	return nil, err
}

// stray makes calls that must not reach the main etcd: kube-apiserver's compaction, and calls for another resource.
func (a *apiServer) stray(ctx context.Context, via string) {
	kv := pb.NewKVClient(a.conns[via])
	_, _ = kv.Compact(ctx, &pb.CompactionRequest{Revision: 2}) // the answers do not matter
	_, _ = kv.Range(ctx, &pb.RangeRequest{Key: []byte(secretKey)})
	for _, key := range []string{compactionKey, secretKey} {
		_, _ = kv.Txn(ctx, &pb.TxnRequest{Compare: []*pb.Compare{{Key: []byte(key), Target: pb.Compare_MOD}}, Success: []*pb.RequestOp{putOp(key, []byte("2"))}})
	}
}

func (a *apiServer) read(begin int64, key string, kv *mvccpb.KeyValue) {
	a.trial.history.read(begin, key, nameOf(kv))
	a.learn(key, kv)
}

// learn takes a version, nil for none, for the next write of its key.
func (a *apiServer) learn(key string, kv *mvccpb.KeyValue) {
	if kv != nil {
		a.saw(kv)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.known[key] = kv
}

// saw checks that only the way back gives a value a second version. It returns the value that this one has replaced.
func (a *apiServer) saw(kv *mvccpb.KeyValue) (replaced string) {
	if t := a.trial; !t.etcd.rewrote(kv.ModRevision) {
		t.fail(t.oracle.agree(fact{what: "the mod revision of", name: nameOf(kv)}, kv.ModRevision))
	}
	return a.trial.history.saw(nameOf(kv))
}

// caughtUp returns nil if every informer has the present Leases.
func (a *apiServer) caughtUp() error {
	ctx, cancel := context.WithTimeout(a.trial.ctx, 2*time.Second)
	defer cancel()
	var behind error
	err := a.list(ctx, a.trial.anyNode(), 0, func(present listing) {
		a.mu.Lock()
		defer a.mu.Unlock()
		for _, i := range a.informers {
			if !maps.Equal(i.values, present.values) {
				behind = fmt.Errorf("an informer's cache at revision %d differs from the list at revision %d", i.revision, present.revision)
			}
		}
	})
	return errors.Join(err, behind)
}

func putOp(key string, value []byte) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(key), Value: value}}}
}

// only returns the version in the answer to a read of one key, nil if there is none.
func only(response *pb.RangeResponse) *mvccpb.KeyValue {
	if len(response.Kvs) == 0 {
		return nil
	}
	return response.Kvs[0]
}

var keyspace = etcd.NewKeyspace("")

// leaseValue returns kube-apiserver's value for a Lease whose holder is the name of a write.
func leaseValue(key, name string) []byte {
	object := trialKey(strings.TrimPrefix(key, leasePrefix+"sim/"))
	lease := coordinationv1.Lease{
		ObjectMeta: metav1.ObjectMeta{Namespace: object.Namespace, Name: object.Name, UID: "uid"},
		Spec:       coordinationv1.LeaseSpec{HolderIdentity: new("<" + name + ">")},
	}
	data, _ := lease.Marshal() // it has no value that could fail
	_, value, _ := keyspace.Encode(&fsm.Object{Key: object, Data: data})
	return value
}

// nameOfValue returns the name that leaseValue got. Any other value is its own name.
func nameOfValue(value []byte) string {
	_, rest, found := strings.Cut(string(value), "<write-")
	if number, _, _ := strings.Cut(rest, ">"); found {
		return "write-" + number
	}
	return string(value)
}

func nameOf(kv *mvccpb.KeyValue) string {
	if kv == nil {
		return absent
	}
	return nameOfValue(kv.Value)
}
