package etcd_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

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

// relayWatch opens a watch through a node that relays.
func relayWatch(t *testing.T, request *pb.WatchCreateRequest) (*loneNode, *scriptedEtcd, watchStream) {
	node := newLoneNode(t, fsm.FirstRevision)
	node.apply(fsm.Command{Op: fsm.OpLevel, Level: fsm.LevelMove})
	recordMove(t, node, 1, fsm.Move{Phase: fsm.Relay, Epoch: 1})
	main := &scriptedEtcd{responses: make(chan *pb.WatchResponse, 1)}
	main.setGate("open 1 ", 1, 10)
	return node, main, serve(t, etcd.Config{Main: etcd.NewMain(main, main, "")}, node).watch(request)
}

func recordMove(t *testing.T, node *loneNode, seq uint64, record fsm.Move) {
	command := fsm.MoveCommand(node.State().Revision(), record, nil)
	command.Seq = seq
	require.Equal(t, fsm.Accepted, node.apply(command).Outcome)
}

func revisionsUntilEnd(stream watchStream) (revisions []int64) {
	for response, err := stream.Recv(); err == nil; response, err = stream.Recv() {
		for _, event := range response.Events {
			revisions = append(revisions, event.Kv.ModRevision)
		}
	}
	return revisions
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
			_, main, stream := relayWatch(t, allLeasesFrom(31))
			main.setGate(c.gate, c.version, c.revision)
			main.responses <- &pb.WatchResponse{Events: []*mvccpb.Event{{Kv: &mvccpb.KeyValue{ModRevision: 35}}, {Kv: &mvccpb.KeyValue{ModRevision: 45}}}}
			assert.Equal(t, c.relayed, revisionsUntilEnd(stream))
		})
	}
}

func TestAfterTheCutAWatchCacheGetsTheLastEventOfASlowEtcd(t *testing.T) {
	namespace := &pb.WatchCreateRequest{Key: []byte(leases + "ns/"), RangeEnd: []byte(leases + "ns0"), StartRevision: 31}
	for name, c := range map[string]struct {
		watch   *pb.WatchCreateRequest
		last    uint64
		delay   time.Duration
		relayed []int64
	}{
		"all Leases":                {allLeasesFrom(31), 35, 1500 * time.Millisecond, []int64{35}},
		"all Leases from now on":    {allLeasesFrom(0), 35, 1500 * time.Millisecond, []int64{35}},
		"an etcd that stays silent": {allLeasesFrom(31), 35, 3 * time.Second, nil},
		"no change since it began":  {allLeasesFrom(31), 30, time.Second, nil},
		"one namespace":             {namespace, 35, time.Second, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				node, main, stream := relayWatch(t, c.watch)
				main.setGate("closed 1 ", 2, 40)
				recordMove(t, node, 2, fsm.Move{Phase: fsm.Own, Epoch: 1, Cursor: 40, Last: c.last, Base: 1_000_000})
				time.Sleep(c.delay)
				main.responses <- &pb.WatchResponse{Events: []*mvccpb.Event{{Kv: &mvccpb.KeyValue{ModRevision: 35}}}}
				assert.Equal(t, c.relayed, revisionsUntilEnd(stream))
			})
		})
	}
}
