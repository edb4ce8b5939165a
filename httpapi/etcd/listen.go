package etcd

import (
	"context"
	"errors"
	"net"
	"time"

	"google.golang.org/grpc"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/tick"
)

// Serve accepts connections until Shutdown, and closes the listener. While the node is not ready, Serve sends its clients away and
// leaves new connections unanswered: etcd's client then calls its other endpoints, also for RangeStream, which it never repeats.
//
// gRPC sends GOAWAY only when a server stops, so each period of readiness has a gRPC server of its own.
func (s *Server) Serve(listener net.Listener) error {
	defer listener.Close()
	if !s.begin() {
		return nil
	}
	defer s.running.Done()
	accepted := make(chan acceptance)
	ctx, cancel := context.WithCancel(s.stopping)
	defer cancel()
	s.running.Go(func() { accept(ctx, listener, accepted) })
	for s.awaitReady() {
		if err := s.servePeriod(listener.Addr(), accepted); err != nil {
			return err
		}
	}
	return nil
}

// Shutdown ends the watches, sends clients to other nodes, and waits for the calls in progress until ctx ends.
func (s *Server) Shutdown(ctx context.Context) {
	s.mu.Lock()
	s.stop()
	s.mu.Unlock()
	defer context.AfterFunc(ctx, s.abort)()
	s.running.Wait()
}

// begin counts a call of Serve as running. It returns false after Shutdown.
func (s *Server) begin() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopping.Err() != nil {
		return false
	}
	s.running.Add(1)
	return true
}

// awaitReady returns true once the node is ready, and false once Shutdown has begun.
func (s *Server) awaitReady() bool {
	for s.node.Ready() != nil && s.stopping.Err() == nil {
		time.Sleep(20 * time.Millisecond)
	}
	return s.stopping.Err() == nil
}

// servePeriod serves connections until their clients must go. Their calls in progress may end after it returns.
func (s *Server) servePeriod(address net.Addr, accepted <-chan acceptance) error {
	period, end := context.WithCancel(s.stopping)
	defer end()
	server, failed := s.newGRPC(period.Done()), make(chan error, 1)
	s.running.Go(func() {
		defer end()
		if err := server.Serve(newPeriodListener(address, accepted)); !errors.Is(err, grpc.ErrServerStopped) {
			failed <- err
		}
	})
	s.awaitShedding(period)
	var err error
	select {
	case err = <-failed:
	default:
	}
	s.running.Go(func() {
		defer context.AfterFunc(s.aborted, server.Stop)()
		server.GracefulStop()
	})
	return err
}

// awaitShedding returns when ctx ends, or when two checks in a row have found the node not ready or newly leaving. By the second one a
// balancer knows it too, and does not bring the clients back.
func (s *Server) awaitShedding(ctx context.Context) {
	period := cluster.TimingOf(s.config.ElectionTimeout).CheckEvery
	wasLeaving := s.leaving()
	for failed := 0; failed < 2; {
		select {
		case <-tick.Next(period):
		case <-ctx.Done():
			return
		}
		if s.node.Ready() != nil || s.leaving() != wasLeaving {
			failed++
		} else {
			failed = 0
		}
	}
}

func (s *Server) leaving() bool {
	select {
	case <-s.config.Leaving:
		return true
	default:
		return false
	}
}

// acceptance is a result of Accept.
type acceptance struct {
	conn net.Conn
	err  error
}

// accept passes the results of Accept on until ctx ends.
func accept(ctx context.Context, listener net.Listener, accepted chan<- acceptance) {
	for {
		conn, err := listener.Accept()
		select {
		case accepted <- acceptance{conn, err}:
		case <-ctx.Done():
			if err == nil {
				conn.Close()
			}
			return
		}
	}
}

// periodListener is the port as one gRPC server sees it. Close leaves the port open.
type periodListener struct {
	address  net.Addr
	accepted <-chan acceptance
	open     context.Context
	close    func()
}

func newPeriodListener(address net.Addr, accepted <-chan acceptance) *periodListener {
	l := &periodListener{address: address, accepted: accepted}
	l.open, l.close = context.WithCancel(context.Background())
	return l
}

func (l *periodListener) Accept() (net.Conn, error) {
	select {
	case a := <-l.accepted:
		return a.conn, a.err
	case <-l.open.Done():
		return nil, net.ErrClosed
	}
}

func (l *periodListener) Close() error   { l.close(); return nil }
func (l *periodListener) Addr() net.Addr { return l.address }
