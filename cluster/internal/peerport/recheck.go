package peerport

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"time"
)

// recheckEvery is the mean pause between two checks of the open connections' certificates. It varies, so that nodes do not act in step.
const recheckEvery = 2 * time.Second

// trackedConn is an open connection for Raft or for calls.
type trackedConn struct {
	net.Conn
	port   *Port
	raw    net.Conn // below TLS; its Close never blocks
	id     string
	chain  []*x509.Certificate
	opened time.Time
	roots  *x509.CertPool // the last that has verified chain; only recheck uses it
}

// chainOf returns the certificates that the other end has sent, nil if a Handshaker has none.
func chainOf(conn net.Conn) []*x509.Certificate {
	if secured, ok := conn.(interface{ ConnectionState() tls.ConnectionState }); ok {
		return secured.ConnectionState().PeerCertificates
	}
	return nil
}

// track returns an error if the peer's certificate is revoked. Otherwise the result is rechecked until it is closed.
func (p *Port) track(conn, raw net.Conn, id string) (net.Conn, error) {
	c := &trackedConn{Conn: conn, port: p, raw: raw, id: id, chain: chainOf(conn), opened: time.Now()}
	if err := p.config.Revoked(c.chain); err != nil {
		return nil, err
	}
	p.tracking.Lock()
	defer p.tracking.Unlock()
	p.tracked = append(p.tracked, c)
	return c, nil
}

func (p *Port) untrack(conn net.Conn) {
	p.tracking.Lock()
	defer p.tracking.Unlock()
	p.tracked = slices.DeleteFunc(p.tracked, func(c *trackedConn) bool { return c == conn })
}

func (c *trackedConn) Close() error {
	c.port.untrack(c)
	return c.Conn.Close()
}

// keepRechecking runs until Close.
func (p *Port) keepRechecking() {
	for {
		select {
		case <-p.ctx.Done():
			return
		case <-time.After(recheckEvery*3/4 + rand.N(recheckEvery/2)):
			p.recheck()
		}
	}
}

// recheck closes the connections of one peer whose certificate is no longer trusted. Raft loses a heartbeat on each closed connection in
// its pool, so a leader that closed those of all followers at once, at the end of a CA rotation, could lose its leadership.
func (p *Port) recheck() {
	p.tracking.Lock()
	open := slices.Clone(p.tracked)
	p.tracking.Unlock()
	chosen := ""
	for _, c := range open {
		if chosen != "" && c.id != chosen {
			continue
		}
		err := c.check()
		if err == nil {
			continue
		}
		if chosen == "" {
			p.config.Logger.Info("closing peer connections whose certificate is no longer trusted", "member", c.id, "reason", err)
		}
		chosen = c.id
		p.untrack(c)
		_ = c.raw.Close()
	}
}

// check ignores expiry since the handshake: a forgotten renewal must not become an immediate outage.
func (c *trackedConn) check() error {
	config := &c.port.config
	if err := config.Revoked(c.chain); err != nil || config.Roots == nil || len(c.chain) == 0 {
		return err
	}
	roots := config.Roots()
	if roots == c.roots {
		return nil
	}
	err := verifyChain(c.chain, roots, x509.ExtKeyUsageAny, c.opened)
	if err != nil && verifyChain(c.chain, roots, x509.ExtKeyUsageAny, time.Now()) != nil { // a CA may be reissued with the same key
		return fmt.Errorf("the CA of the peer's certificate is no longer trusted: %w", err)
	}
	c.roots = roots
	return nil
}
