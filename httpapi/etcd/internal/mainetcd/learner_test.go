package mainetcd

import (
	"context"
	"io"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// unluckyConn reaches a member that responds with rejection ten times in a row, and then once a voter.
type unluckyConn struct {
	rejection error
	attempts  int
}

func (c *unluckyConn) next() error {
	if c.attempts++; c.attempts%11 != 0 {
		return c.rejection
	}
	return nil
}

func (c *unluckyConn) Invoke(_ context.Context, _ string, _, response any, _ ...grpc.CallOption) error {
	if txn, ok := response.(*pb.TxnResponse); ok {
		txn.Succeeded = true
	}
	return c.next()
}

func (c *unluckyConn) NewStream(context.Context, *grpc.StreamDesc, string, ...grpc.CallOption) (grpc.ClientStream, error) {
	return &confirmingStream{rejection: c.next()}, nil
}

// confirmingStream confirms each watch with its ID, unless it is rejected.
type confirmingStream struct {
	grpc.ClientStream
	rejection error
	ids       []int64
}

func (s *confirmingStream) SendMsg(request any) error {
	if s.rejection != nil {
		return io.EOF
	}
	s.ids = append(s.ids, request.(*pb.WatchRequest).GetCreateRequest().WatchId)
	return nil
}

func (s *confirmingStream) RecvMsg(response any) error {
	if s.rejection != nil {
		return s.rejection
	}
	proto.Merge(response.(proto.Message), &pb.WatchResponse{Created: true, WatchId: s.ids[0]})
	s.ids = s.ids[1:]
	return nil
}

func TestALearnerFailsNoCallAndNoWatch(t *testing.T) {
	for version, rejection := range map[string]error{
		"3.5": status.Error(codes.Unavailable, "etcdserver: rpc not supported for learner"),
		"3.6": rpctypes.ErrGRPCNotSupportedForLearner,
	} {
		t.Run(version, func(t *testing.T) {
			conn := &unluckyConn{rejection: rejection}
			client, ctx := New(conn, conn, "/registry"), t.Context()
			_, err := client.Range(ctx, &pb.RangeRequest{})
			assert.NoError(t, err)
			assert.NoError(t, client.Turn(ctx, "a", "b"))
			assert.NoError(t, client.Unseal(ctx, nil, func(int) error { return nil }))

			stream, err := client.Watch(ctx)
			require.NoError(t, err)
			for id := range int64(2) {
				require.NoError(t, stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{WatchId: id}}}))
			}
			for id := range int64(2) {
				response, err := stream.Recv()
				require.NoError(t, err)
				assert.Equal(t, id, response.WatchId)
			}
			_, err = client.WatchOne(ctx, &pb.WatchCreateRequest{})
			assert.NoError(t, err)
		})
	}
}

func TestAWriteWithAnUnknownOutcomeIsNotRepeated(t *testing.T) {
	conn := &unluckyConn{rejection: rpctypes.ErrGRPCTimeout}
	assert.ErrorIs(t, New(conn, conn, "/registry").Turn(t.Context(), "a", "b"), rpctypes.ErrGRPCTimeout)
	assert.Equal(t, 1, conn.attempts)
}

// blockedSender is a stream that has a response, but whose Send blocks, as under flow control.
type blockedSender struct {
	pb.Watch_WatchClient
	sending, unblocked chan struct{}
}

func (b blockedSender) Send(*pb.WatchRequest) error {
	close(b.sending)
	<-b.unblocked
	return nil
}

func (b blockedSender) Recv() (*pb.WatchResponse, error) {
	return &pb.WatchResponse{Created: true}, nil
}

func TestAWatchReceivesWhileItsSendBlocks(t *testing.T) {
	inner := blockedSender{sending: make(chan struct{}), unblocked: make(chan struct{})}
	defer close(inner.unblocked)
	stream := &WatchStream{current: inner}
	go func() { _ = stream.Send(&pb.WatchRequest{}) }()
	<-inner.sending
	response, err := stream.Recv()
	require.NoError(t, err)
	assert.True(t, response.Created)
}
