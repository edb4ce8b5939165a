package etcd_test

import (
	"bytes"
	"context"
	"io"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/etcd"
	"github.com/leasehold/leasehold/httpapi/media"
)

const leases, leasesEnd = "/registry/leases/", "/registry/leases0"

// loneNode is a machine without Raft, whose objects and revision a test chooses.
type loneNode struct {
	*fsm.Machine
	mu    sync.Mutex
	index uint64
}

func newLoneNode(t require.TestingT, revision uint64, objects ...*fsm.Object) *loneNode {
	n := &loneNode{Machine: fsm.New(fsm.Options{}), index: 1}
	state := n.State()
	for _, o := range objects {
		state = state.With(o)
	}
	var dump bytes.Buffer
	require.NoError(t, fsm.Dump(&dump, state, revision, n.index, 1))
	require.NoError(t, n.Restore(io.NopCloser(&dump)))
	n.apply(fsm.Command{Op: fsm.OpOpenSession, Node: "lone"})
	return n
}

func (n *loneNode) apply(command fsm.Command) fsm.Result {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.index++
	command.Session = fsm.SessionID{1}
	if command.Op <= fsm.OpDelete {
		command.Seq, command.Mark = n.index, n.index-1
	}
	return n.Apply(&raft.Log{Index: n.index, Term: 1, Data: fsm.AppendCommand([]byte{fsm.EntryHeader}, &command)}).([]fsm.Result)[0]
}

func (n *loneNode) Propose(_ context.Context, c fsm.Command) (fsm.Result, error) {
	return n.apply(c), nil
}
func (n *loneNode) Barrier(context.Context) error { return nil }
func (n *loneNode) Ready() error                  { return nil }
func (n *loneNode) Serving() <-chan struct{}      { return nil }
func (n *loneNode) Summary() cluster.Status       { return cluster.Status{Ready: true} }

// testingT is what *testing.T and *rapid.T share.
type testingT interface {
	require.TestingT
	Cleanup(func())
	Context() context.Context
}

// client calls one Server over a pipe.
type client struct {
	pb.KVClient
	pb.WatchClient
	pb.MaintenanceClient
	t      testingT
	server *etcd.Server
	conn   *grpc.ClientConn
}

func serve(t testingT, config etcd.Config, node etcd.Node, options ...grpc.DialOption) *client {
	server, listener := etcd.New(config, node), bufconn.Listen(16<<10)
	served := make(chan error, 1)
	go func() { served <- server.Serve(listener) }()
	if config.TLS == nil {
		options = append(options, grpc.WithTransportCredentials(insecure.NewCredentials()))
	}
	conn, err := grpc.NewClient("passthrough:///node", append(options,
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) }))...)
	require.NoError(t, err)
	t.Cleanup(func() {
		_ = conn.Close()
		server.Shutdown(context.Background())
		assert.NoError(t, <-served)
	})
	return &client{pb.NewKVClient(conn), pb.NewWatchClient(conn), pb.NewMaintenanceClient(conn), t, server, conn}
}

// leaseValue returns a Lease as kube-apiserver stores it. path is namespace/name.
func leaseValue(path, holder string, edits ...func(*coordinationv1.Lease)) []byte {
	namespace, name, _ := strings.Cut(path, "/")
	lease := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name, UID: "uid"}, Spec: coordinationv1.LeaseSpec{HolderIdentity: &holder}}
	for _, edit := range edits {
		edit(lease)
	}
	data, _ := lease.Marshal()
	return media.AppendEnveloped(nil, "coordination.k8s.io/v1", "Lease", data)
}

// txn returns kube-apiserver's transaction that puts a value, or deletes the key if the value is nil.
func txn(key string, revision int64, value []byte) *pb.TxnRequest {
	then := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(key), Value: value}}}
	if value == nil {
		then.Request = &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: []byte(key)}}
	}
	return &pb.TxnRequest{
		Compare: []*pb.Compare{{Key: []byte(key), Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: revision}}},
		Success: []*pb.RequestOp{then},
		Failure: []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: []byte(key)}}}},
	}
}

// write requires a transaction to succeed, and returns its revision.
func (c *client) write(key string, revision int64, value []byte) int64 {
	response, err := c.Txn(c.t.Context(), txn(key, revision, value))
	require.NoError(c.t, err)
	require.True(c.t, response.Succeeded)
	return response.Header.Revision
}

func (c *client) put(path string, revision int64, holder string) int64 {
	return c.write(leases+path, revision, leaseValue(path, holder))
}

func (c *client) chunks(request *pb.RangeRequest) (all []*pb.RangeResponse, err error) {
	stream, err := c.RangeStream(c.t.Context(), request)
	for err == nil {
		var part *pb.RangeStreamResponse
		if part, err = stream.Recv(); err == nil {
			all = append(all, part.RangeResponse)
		}
	}
	if err == io.EOF {
		err = nil
	}
	return all, err
}

type watchStream struct {
	pb.Watch_WatchClient
	t testingT
}

func (c *client) stream() watchStream {
	stream, err := c.Watch(c.t.Context())
	require.NoError(c.t, err)
	return watchStream{stream, c.t}
}

// watch opens a stream with one watch that has been created.
func (c *client) watch(request *pb.WatchCreateRequest) watchStream {
	w := c.stream()
	w.create(request)
	require.True(c.t, w.next().Created)
	return w
}

func allLeasesFrom(revision int64) *pb.WatchCreateRequest {
	return &pb.WatchCreateRequest{Key: []byte(leases), RangeEnd: []byte(leasesEnd), StartRevision: revision, PrevKv: true}
}

func (w watchStream) create(request *pb.WatchCreateRequest) {
	require.NoError(w.t, w.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: request}}))
}

func (w watchStream) cancel(id int64) {
	require.NoError(w.t, w.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CancelRequest{CancelRequest: &pb.WatchCancelRequest{WatchId: id}}}))
}

func (w watchStream) askProgress() {
	require.NoError(w.t, w.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}}))
}

func (w watchStream) next() *pb.WatchResponse {
	response, err := w.Recv()
	require.NoError(w.t, err)
	return response
}

// assertStatus compares "Code: text" with a gRPC error, to the letter.
func assertStatus(t *testing.T, want string, err error) {
	t.Helper()
	assert.Equal(t, want, status.Code(err).String()+": "+status.Convert(err).Message())
}
