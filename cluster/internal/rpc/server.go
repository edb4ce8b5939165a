package rpc

import (
	"bufio"
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
)

// Server answers the calls of this node's peers.
type Server struct {
	listener net.Listener
	handler  Handler
	logger   hclog.Logger

	mu     sync.Mutex // guards what follows
	conns  map[net.Conn]struct{}
	closed bool
	tasks  sync.WaitGroup
}

// Handler is the node for which a Server answers.
type Handler interface {
	// Greet examines the hello that opens a connection. It returns the caller's ID and the hello to answer with. After an
	// error the connection is closed. The answer is sent before that, unless it is nil.
	Greet(conn net.Conn, hello []byte) (peer string, answer []byte, err error)
	// Admits reports whether a peer that was greeted may still call.
	Admits(peer string) bool
	// Answer answers one call by reply. It must not block: a call that takes time is answered later.
	Answer(peer string, kind byte, payload []byte, reply Reply)
}

// NewServer returns a server for the calls on a listener.
func NewServer(listener net.Listener, handler Handler, logger hclog.Logger) *Server {
	return &Server{listener: listener, handler: handler, logger: logger, conns: make(map[net.Conn]struct{})}
}

// Run accepts connections until ctx has ended and the listener is closed.
func (s *Server) Run(ctx context.Context) {
	for {
		conn, err := s.listener.Accept()
		if err != nil {
			if ctx.Err() != nil {
				return
			}
			s.logger.Warn("cannot accept peer connections", "error", err)
			select {
			case <-ctx.Done():
				return
			case <-time.After(100 * time.Millisecond):
			}
			continue
		}
		s.mu.Lock()
		if s.closed {
			_ = conn.Close()
		} else {
			s.conns[conn] = struct{}{}
			s.tasks.Go(func() { s.serve(conn) })
		}
		s.mu.Unlock()
	}
}

func (s *Server) serve(conn net.Conn) {
	defer func() {
		_ = conn.Close()
		s.mu.Lock()
		delete(s.conns, conn)
		s.mu.Unlock()
	}()
	reader := bufio.NewReaderSize(conn, 64<<10)
	peer, err := s.greet(conn, reader)
	if err != nil {
		s.logger.Debug("rejected a connection", "from", conn.RemoteAddr(), "error", err)
		return
	}
	w := newWire()
	defer w.close()
	s.tasks.Go(func() {
		_ = w.run(conn)
		_ = conn.Close()
	})
	for {
		f, err := readFrame(reader)
		if err != nil || !s.handler.Admits(peer) {
			return
		}
		s.handler.Answer(peer, f.kind, f.payload, Reply{w, f.call})
	}
}

// greet answers the hello of the node that opened the connection, and returns that node's ID.
func (s *Server) greet(conn net.Conn, reader *bufio.Reader) (string, error) {
	_ = conn.SetDeadline(time.Now().Add(helloTimeout))
	hello, err := ReadHello(reader)
	if err != nil {
		return "", err
	}
	peer, answer, refusal := s.handler.Greet(conn, hello)
	if answer != nil {
		if err := WriteHello(conn, answer); err != nil {
			return "", err
		}
	}
	if refusal != nil {
		return "", refusal
	}
	return peer, conn.SetDeadline(time.Time{})
}

// Close closes all connections and waits for the goroutines that serve them. The listener is its owner's to close.
func (s *Server) Close() {
	s.mu.Lock()
	s.closed = true
	for conn := range s.conns {
		_ = conn.Close()
	}
	s.mu.Unlock()
	s.tasks.Wait()
}

// Reply answers one call. Only one of its methods may be called, once, on any goroutine. None of them blocks. An answer to a
// caller that is gone is dropped.
type Reply struct {
	wire *wire
	call uint64
}

// Done says that the call is done.
func (r Reply) Done(payload ...[]byte) { _ = r.wire.send(r.call, kindReply, payload...) }

// Reject says that surely nothing was done, and why.
func (r Reply) Reject(reason string) { _ = r.wire.send(r.call, kindNotApplied, []byte(reason)) }

// Fail says that surely nothing was done if err wraps ErrNotApplied, and otherwise that something may have been.
func (r Reply) Fail(err error) {
	kind := kindUncertain
	if errors.Is(err, ErrNotApplied) {
		kind = kindNotApplied
	}
	_ = r.wire.send(r.call, kind, []byte(err.Error()))
}
