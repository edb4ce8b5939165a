package mainetcd

import (
	"context"
	"io"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
)

// learnerAttempts limits how often a call or a stream is sent while learners reject it. It far exceeds the number of members, because
// concurrent calls share one round robin, so that a call can meet the same learner several times in a row.
const learnerAttempts = 32

// IsLearnerRejection reports whether a learner has rejected a call or a stream. Nothing was done then: see the interceptors in etcd's
// v3rpc. It compares only the message, because the code is Unavailable in etcd 3.5 and FailedPrecondition since 3.6.
func IsLearnerRejection(err error) bool {
	return err != nil && status.Convert(err).Message() == rpctypes.ErrorDesc(rpctypes.ErrGRPCNotSupportedForLearner)
}

// SkipLearners returns a connection that repeats a unary call if a learner rejects it. conn must spread its calls over the members.
func SkipLearners(conn grpc.ClientConnInterface) grpc.ClientConnInterface { return voterConn{conn} }

type voterConn struct{ grpc.ClientConnInterface }

func (c voterConn) Invoke(ctx context.Context, method string, request, response any, options ...grpc.CallOption) error {
	for attempt := 1; ; attempt++ {
		err := c.ClientConnInterface.Invoke(ctx, method, request, response, options...)
		if !IsLearnerRejection(err) || attempt == learnerAttempts {
			return err
		}
	}
}

// WatchStream is a stream of watches that moves to another member if a learner rejects it. Send and Recv may each have one caller at a time.
type WatchStream struct {
	open func() (pb.Watch_WatchClient, error)

	// mu guards the fields below, and is never held across a call of a stream, which may block. Only Recv changes current and settled, so it
	// may read them without the lock.
	mu      sync.Mutex
	current pb.Watch_WatchClient
	settled bool               // current will not be replaced
	sent    []*pb.WatchRequest // until then, the requests to repeat
}

// Send sends a request, which the caller must not change afterwards. If the stream has ended, Recv returns the cause.
func (s *WatchStream) Send(request *pb.WatchRequest) error {
	s.mu.Lock()
	current, settled := s.current, s.settled
	if !settled {
		s.sent = append(s.sent, request)
	}
	s.mu.Unlock()
	err := current.Send(request)
	if err == io.EOF && !settled { // if a learner has rejected the stream, reopen repeats the request
		return nil
	}
	return err
}

// Recv returns the next response.
func (s *WatchStream) Recv() (*pb.WatchResponse, error) {
	if s.settled {
		return s.current.Recv()
	}
	defer s.settle()
	for attempt := 1; ; attempt++ {
		response, err := s.current.Recv()
		if !IsLearnerRejection(err) || attempt == learnerAttempts {
			return response, err
		}
		if err := s.reopen(); err != nil {
			return nil, err
		}
	}
}

// reopen repeats all requests on a new stream. Until it has caught up, Send uses the rejected one, so the order is kept.
func (s *WatchStream) reopen() error {
	next, err := s.open()
	if err != nil {
		return err
	}
	for repeated := 0; ; repeated++ {
		s.mu.Lock()
		if repeated == len(s.sent) {
			s.current = next
			s.mu.Unlock()
			return nil
		}
		request := s.sent[repeated]
		s.mu.Unlock()
		_ = next.Send(request) // Recv has the cause
	}
}

func (s *WatchStream) settle() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.settled, s.sent = true, nil
}
