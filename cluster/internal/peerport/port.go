package peerport

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leasehold/leasehold/cluster/internal/quietlog"
)

// ALPN protocols, which tell what a connection between nodes is for.
const (
	protocolRaft = "leasehold-raft/1"
	protocolCall = "leasehold-call/1"
	protocolJoin = "leasehold-join/1" // the caller need not be a member
)

// handshakeTimeout bounds the time from a connection's first byte until its consumer has it, on both sides.
const handshakeTimeout = 5 * time.Second

var errClosed = fmt.Errorf("peer port is closed: %w", net.ErrClosed)

// Config configures the peer port. Every field but Revoked, Dial, Handshaker and Opened is required.
type Config struct {
	// ID is this node's.
	ID string
	// Certificate names this node by a DNS name or the common name, for client and server use.
	Certificate func() *tls.Certificate
	// Roots are the peers' own certificate authority, not that of the API.
	Roots func() *x509.CertPool
	// Revoked returns an error if one of a peer's certificates is revoked.
	Revoked func(chain []*x509.Certificate) error
	// Listener is the peer port. A Port that is only for DialJoin needs none, nor the functions from Resolve on.
	Listener net.Listener
	// Dial opens a connection to host:port; nil is TCP.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Handshaker replaces TLS in a simulation; nil is mutual TLS with Certificate and Roots.
	Handshaker Handshaker
	// Resolve returns the addresses at which a node may be, each a host:port, the likeliest first.
	Resolve func(id string) []string
	// Member reports whether a node of this ID belongs to the cluster.
	Member func(id string) bool
	// Introduce returns what this node tells a member when it opens a connection for Raft.
	Introduce func(id string) Introduction
	// AcceptRaft decides on a connection for Raft from an authenticated node, which need not be a member.
	AcceptRaft func(id string, caller Introduction) error
	// Opened, unless nil, is closed once the functions above may be called. Connections wait until then.
	Opened <-chan struct{}
	Logger hclog.Logger
}

// Port is the one port on which nodes talk with each other, both for raft and for calls. Each side proves by its
// certificate which member it is.
type Port struct {
	config     Config
	newcomers  *newcomers
	raft, call chan peerConn
	join       chan joinConn

	tracking sync.Mutex // guards tracked
	tracked  []*trackedConn

	closing sync.Once
	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	running sync.WaitGroup
	ending  sync.Mutex // held to end ctx, and by watch to start a goroutine: none may start once ctx has ended
}

// peerConn is an accepted connection and, if it is for calls, the ID of the member at its other end.
type peerConn struct {
	net.Conn
	id string
}

// Listen starts to accept connections, until Close.
func Listen(config Config) *Port {
	if config.Dial == nil {
		config.Dial = new(net.Dialer).DialContext
	}
	if config.Revoked == nil {
		config.Revoked = func([]*x509.Certificate) error { return nil }
	}
	if config.Handshaker == nil {
		config.Handshaker = mutualTLS{config.Certificate, config.Roots}
	}
	ctx, cancel := context.WithCancel(context.Background())
	p := &Port{
		config:    config,
		newcomers: newNewcomers(),
		raft:      make(chan peerConn),
		call:      make(chan peerConn),
		join:      make(chan joinConn),
		ctx:       ctx,
		cancel:    cancel,
	}
	if config.Listener != nil {
		p.running.Go(p.listen)
		p.running.Go(p.keepRechecking)
	}
	return p
}

// Addr returns this node's ID as an address.
func (p *Port) Addr() net.Addr { return nodeAddr(p.config.ID) }

// nodeAddr is the ID of a node as an address.
type nodeAddr string

func (nodeAddr) Network() string  { return "leasehold" }
func (a nodeAddr) String() string { return string(a) }

// Close closes the port and waits for its goroutines. Connections that were handed out stay open: their consumers close
// them.
func (p *Port) Close() error {
	var err error
	p.closing.Do(func() {
		p.ending.Lock()
		p.cancel()
		p.ending.Unlock()
		if p.config.Listener != nil {
			err = p.config.Listener.Close()
		}
		p.running.Wait()
	})
	return err
}

// acceptCall waits for the next connection for calls, and returns it with the caller's ID.
func (p *Port) acceptCall(ctx context.Context) (net.Conn, string, error) {
	select {
	case conn := <-p.call:
		return conn.Conn, conn.id, nil
	case <-ctx.Done():
		return nil, "", ctx.Err()
	case <-p.ctx.Done():
		return nil, "", errClosed
	}
}

// DialCall opens a connection for calls to a member.
func (p *Port) DialCall(ctx context.Context, id string) (net.Conn, error) {
	return p.dial(ctx, id, protocolCall)
}

func (p *Port) dial(ctx context.Context, id, protocol string, marks ...string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	defer context.AfterFunc(p.ctx, cancel)()
	if p.ctx.Err() != nil {
		return nil, errClosed
	}
	if !p.config.Member(id) {
		return nil, fmt.Errorf("dial %s: %w", id, ErrNotMember)
	}
	places := p.config.Resolve(id)
	if len(places) == 0 {
		return nil, fmt.Errorf("dial %s: %w", id, errNoAddress)
	}
	var problems []error
	for i, address := range places {
		conn, _, err := p.dialAt(ctx, len(places)-i, address, id, protocol, marks...)
		if err == nil {
			return conn, nil
		}
		problems = append(problems, fmt.Errorf("dial %s at %s: %w", id, address, err))
	}
	return nil, errors.Join(problems...)
}

// dialAt dials one address. left is how many addresses are left to try, this one included: dialAt takes no more than
// its share of the time. The peer must be node id, or any node if id is empty; names are those in its certificate.
func (p *Port) dialAt(ctx context.Context, left int, address, id, protocol string, marks ...string) (conn net.Conn, names []string, err error) {
	if deadline, limited := ctx.Deadline(); limited {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/time.Duration(left))
		defer cancel()
	}
	raw, err := p.config.Dial(ctx, "tcp", address)
	if err != nil {
		return nil, nil, err
	}
	if err := keepAlive(raw); err != nil {
		return nil, nil, errors.Join(err, raw.Close())
	}
	conn, err = p.config.Handshaker.Client(ctx, raw, append([]string{protocol}, marks...), func(negotiated string, presented []string) error {
		if negotiated != protocol {
			return fmt.Errorf("the peer does not support the protocol %s", protocol)
		}
		names = presented
		return accepts(names, id)
	})
	if err == nil && protocol != protocolJoin {
		conn, err = p.track(conn, raw, id)
	}
	if err != nil {
		return nil, nil, errors.Join(err, raw.Close())
	}
	p.watch(raw)
	return conn, names, nil
}

// listen accepts until Close.
func (p *Port) listen() {
	if p.config.Opened != nil {
		select {
		case <-p.config.Opened:
		case <-p.ctx.Done():
			return
		}
	}
	refused := quietlog.NewRefusals(p.config.Logger, "rejected a peer connection")
	for {
		raw, err := p.config.Listener.Accept()
		if err != nil {
			if p.ctx.Err() != nil {
				return
			}
			p.config.Logger.Error("failed to accept a peer connection", "error", err)
			select {
			case <-time.After(100 * time.Millisecond): // such as too many open files: passes, but not at once
			case <-p.ctx.Done():
				return
			}
			continue
		}
		attended, leave, err := p.newcomers.admit(p.ctx)
		if err != nil {
			_ = raw.Close()
			return
		}
		p.running.Go(func() {
			defer leave()
			if err := p.welcome(attended, raw); err != nil {
				_ = raw.Close()
				if attended.Err() != nil {
					err = context.Cause(attended)
				}
				if p.ctx.Err() == nil {
					refused.Log(raw.RemoteAddr(), err)
				}
			}
		})
	}
}

// welcome does the handshake of one accepted connection and hands it to its consumer.
func (p *Port) welcome(ctx context.Context, raw net.Conn) error {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	if err := keepAlive(raw); err != nil {
		return err
	}
	var protocol, id string
	var names []string
	var caller Introduction
	supported := []string{protocolRaft, protocolCall, protocolJoin}
	conn, err := p.config.Handshaker.Server(ctx, raw, supported, func(negotiated string, offered, presented []string) (err error) {
		protocol, names, caller = negotiated, presented, introductionIn(offered)
		id, err = p.verifyCaller(protocol, names)
		return err
	})
	if err != nil {
		return err
	}
	p.watch(raw)
	if protocol == protocolJoin {
		select {
		case p.join <- joinConn{conn, names}:
			return nil
		case <-ctx.Done():
			return fmt.Errorf("this node is not accepting %s connections: %w", protocol, ctx.Err())
		}
	}
	if conn, err = p.track(conn, raw, id); err != nil { // before AcceptRaft, which acts on the caller's introduction
		return err
	}
	consumer := p.raft
	if protocol != protocolRaft {
		consumer = p.call
	} else if err := p.config.AcceptRaft(id, caller); err != nil {
		p.untrack(conn)
		return err
	}
	select {
	case consumer <- peerConn{conn, id}:
		return nil
	case <-ctx.Done():
		p.untrack(conn)
		return fmt.Errorf("this node is not accepting %s connections: %w", protocol, ctx.Err())
	}
}
