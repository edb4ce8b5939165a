package etcd_test

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/etcd"
)

// scriptedEtcd is a main etcd at revision 30 or later. It answers each call with its gate, and has one stream of watches.
type scriptedEtcd struct {
	grpc.ClientStream
	gate      atomic.Pointer[mvccpb.KeyValue]
	responses chan *pb.WatchResponse
	watching  context.Context
}

func (e *scriptedEtcd) setGate(value string, version, revision int64) {
	e.gate.Store(&mvccpb.KeyValue{Key: []byte("/registry/leasehold/gate"), Value: []byte(value), Version: version, ModRevision: revision})
}

func (e *scriptedEtcd) Invoke(_ context.Context, _ string, _, reply any, _ ...grpc.CallOption) error {
	gate := e.gate.Load()
	read := &pb.ResponseOp_ResponseRange{ResponseRange: &pb.RangeResponse{Kvs: []*mvccpb.KeyValue{gate}}}
	proto.Merge(reply.(proto.Message), &pb.TxnResponse{
		Header: &pb.ResponseHeader{Revision: max(30, gate.ModRevision)}, Succeeded: true, Responses: []*pb.ResponseOp{{Response: read}},
	})
	return nil
}

func (e *scriptedEtcd) NewStream(ctx context.Context, _ *grpc.StreamDesc, _ string, _ ...grpc.CallOption) (grpc.ClientStream, error) {
	e.watching = ctx
	return e, nil
}

func (e *scriptedEtcd) SendMsg(any) error {
	e.responses <- &pb.WatchResponse{Header: &pb.ResponseHeader{Revision: 30}, Created: true}
	return nil
}

func (e *scriptedEtcd) RecvMsg(message any) error {
	select {
	case response := <-e.responses:
		proto.Merge(message.(proto.Message), response)
		return nil
	case <-e.watching.Done():
		return e.watching.Err()
	}
}

func TestANodeThatMissedTheCutRelaysNoEventFromAfterIt(t *testing.T) {
	for _, c := range []struct {
		name, gate        string
		version, revision int64
		relayed           []int64
	}{
		{"just closed", "closed 1 ", 2, 40, []int64{35}},
		{"claimed for the seal", "closed 1 ", 3, 42, nil},
		{"open again", "open 2 ", 4, 50, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			node := newLoneNode(t, fsm.FirstRevision)
			node.apply(fsm.Command{Op: fsm.OpLevel, Level: fsm.LevelMove})
			start := fsm.MoveCommand(node.State().Revision(), fsm.Move{Phase: fsm.Relay, Epoch: 1}, nil)
			start.Seq = 1
			require.Equal(t, fsm.Accepted, node.apply(start).Outcome)
			main := &scriptedEtcd{responses: make(chan *pb.WatchResponse, 1)}
			main.setGate("open 1 ", 1, 10)
			stream := serve(t, etcd.Config{Main: etcd.NewMain(main, main, "")}, node).watch(allLeasesFrom(31))

			main.setGate(c.gate, c.version, c.revision)
			main.responses <- &pb.WatchResponse{Events: []*mvccpb.Event{{Kv: &mvccpb.KeyValue{ModRevision: 35}}, {Kv: &mvccpb.KeyValue{ModRevision: 45}}}}
			var relayed []int64
			for response, err := stream.Recv(); err == nil; response, err = stream.Recv() {
				for _, event := range response.Events {
					relayed = append(relayed, event.Kv.ModRevision)
				}
			}
			assert.Equal(t, c.relayed, relayed)
		})
	}
}
