package peerport

import (
	"context"
	"crypto/x509"
	"net"
	"sync"
)

// joinListener is the peer port's listener for nodes that need not be members. They need a certificate of the peers'
// authority.
type joinListener struct {
	port   *Port
	closed sync.Once
	done   chan struct{}
}

// Joins returns a listener for nodes that ask to become members, or whether they still are. An accepted connection has a
// method PeerNames() []string, which returns the IDs that the other end's certificate names. Closing the listener leaves
// the port open.
func (p *Port) Joins() net.Listener { return &joinListener{port: p, done: make(chan struct{})} }

func (l *joinListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.port.join:
		return conn, nil
	case <-l.done:
	case <-l.port.ctx.Done():
	}
	return nil, errClosed
}

func (l *joinListener) Close() error {
	l.closed.Do(func() { close(l.done) })
	return nil
}

func (l *joinListener) Addr() net.Addr { return l.port.Addr() }

// joinConn is a connection whose other end has proved that its certificate names these IDs.
type joinConn struct {
	net.Conn
	names []string
}

// PeerNames returns the IDs.
func (c joinConn) PeerNames() []string { return c.names }

// PeerCertificates returns the certificates that the other end has sent. They may be revoked.
func (c joinConn) PeerCertificates() []*x509.Certificate { return chainOf(c.Conn) }

// DialJoin opens a connection for joining to any node at an address. The connection has a method PeerNames, as those of
// Joins have.
func (p *Port) DialJoin(ctx context.Context, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	defer context.AfterFunc(p.ctx, cancel)()
	conn, names, err := p.dialAt(ctx, 1, address, "", protocolJoin)
	if err != nil {
		return nil, err
	}
	return joinConn{conn, names}, nil
}
