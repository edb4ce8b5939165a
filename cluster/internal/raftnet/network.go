package raftnet

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

const (
	// networkTimeout bounds one call of raft between nodes, apart from the time that its size adds. It is also how long
	// a heartbeat on a dead link hangs before raft tries the next one.
	networkTimeout = 2 * time.Second
	// pooledConnections is how many idle connections to a peer are kept: heartbeat, replication, probe, vote.
	pooledConnections = 4
)

// Network returns the library's transport on the peer port, for New to wrap. The port must outlive it.
func Network(port Port, incarnations Incarnations, logger hclog.Logger) *raft.NetworkTransport {
	return newNetworkTransport(newLayer(port), incarnations, logger)
}

// Incarnations returns the only incarnation of a member that may answer a call of Raft, "" for any. While started is false, calls fail.
type Incarnations func(id string) (incarnation string, started bool)

// ServerAddr implements raft.ServerAddressProvider. The library asks before each call and pools connections by the result, so no call
// takes a connection to a former incarnation.
func (of Incarnations) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	incarnation, started := of(string(id))
	if !started {
		return "", nil // after an error the library would dial the ID
	}
	return raft.ServerAddress(incarnation + "/" + string(id)), nil
}

func newNetworkTransport(layer raft.StreamLayer, addresses raft.ServerAddressProvider, logger hclog.Logger) *raft.NetworkTransport {
	return raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:                  layer,
		ServerAddressProvider:   addresses,
		MaxPool:                 pooledConnections,
		Timeout:                 networkTimeout,
		Logger:                  hangUpLogger{logger},
		MsgpackUseNewTimeFormat: true,
	})
}

// hangUpLogger logs errors of closed connections at debug level: raft's transport logs one for each connection that
// this node itself closes while it stops.
type hangUpLogger struct{ hclog.Logger }

func (l hangUpLogger) Error(message string, args ...any) {
	for _, arg := range args {
		if err, ok := arg.(error); ok && errors.Is(err, net.ErrClosed) {
			l.Debug(message, args...)
			return
		}
	}
	l.Logger.Error(message, args...)
}

// Port is the port on which nodes talk with each other.
type Port interface {
	// AcceptRaft waits for the next connection that a member has opened for Raft, until ctx ends or the port closes.
	AcceptRaft(ctx context.Context) (net.Conn, error)
	// DialRaft opens a connection for Raft to a member, and to no other incarnation than the given one.
	DialRaft(ctx context.Context, id, incarnation string) (net.Conn, error)
	// Addr returns this node's ID as an address.
	Addr() net.Addr
}

var errLayerClosed = fmt.Errorf("the raft listener on the peer port is closed: %w", net.ErrClosed)

// layer is raft's part of the peer port. Its address is this node's ID, and it dials what ServerAddr returns. It closes its connections
// itself: raft's transport leaves them open when it is closed, each with a goroutine that reads from it.
type layer struct {
	port Port

	mu     sync.Mutex // guards conns
	conns  map[*pacedConn]struct{}
	ctx    context.Context // ends with Close
	cancel context.CancelFunc
}

// newLayer returns raft's part of a port. The port must outlive it.
func newLayer(port Port) *layer {
	ctx, cancel := context.WithCancel(context.Background())
	return &layer{port: port, conns: make(map[*pacedConn]struct{}), ctx: ctx, cancel: cancel}
}

func (l *layer) Accept() (net.Conn, error) {
	conn, err := l.port.AcceptRaft(l.ctx)
	if err != nil {
		return nil, err
	}
	return l.own(&steadyConn{Conn: conn})
}

func (l *layer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	incarnation, id, started := strings.Cut(string(address), "/")
	if !started {
		return nil, errors.New("this node is still starting")
	}
	ctx, cancel := context.WithTimeout(l.ctx, timeout)
	defer cancel()
	conn, err := l.port.DialRaft(ctx, id, incarnation)
	if err != nil {
		return nil, err
	}
	return l.own(conn)
}

func (l *layer) own(conn net.Conn) (net.Conn, error) {
	paced := &pacedConn{Conn: conn}
	paced.closed = func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.conns, paced)
	}
	l.mu.Lock()
	l.conns[paced] = struct{}{}
	l.mu.Unlock()
	if l.ctx.Err() != nil {
		_ = paced.Close()
		return nil, errLayerClosed
	}
	return paced, nil
}

// Close closes raft's connections. The port's connections for calls stay open.
func (l *layer) Close() error {
	l.cancel()
	l.mu.Lock()
	conns := make([]*pacedConn, 0, len(l.conns))
	for conn := range l.conns {
		conns = append(conns, conn)
	}
	l.mu.Unlock()
	for _, conn := range conns {
		_ = conn.Close()
	}
	return nil
}

func (l *layer) Addr() net.Addr { return l.port.Addr() }
