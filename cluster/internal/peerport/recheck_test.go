package peerport

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/internal/certtest"
)

// piped is a port without a listener, so only the test calls recheck.
type piped struct {
	*Port
	rotating
	revoked string // a common name
}

func newPiped(t *testing.T, certificate tls.Certificate, authorities ...*certtest.Authority) *piped {
	p := new(piped)
	p.set(certificate, authorities...)
	p.Port = Listen(Config{
		Certificate: p.certificate.Load, Roots: p.roots.Load, Logger: hclog.NewNullLogger(),
		Resolve: func(id string) []string { return []string{id} },
		Member:  func(string) bool { return true },
		Revoked: func(chain []*x509.Certificate) error {
			if chain[0].Subject.CommonName == p.revoked {
				return errors.New("revoked")
			}
			return nil
		},
	})
	t.Cleanup(func() { p.Close() })
	return p
}

// connect opens a TLS connection for calls, and returns a function that reports whether it works.
func (p *piped) connect(t *testing.T, id string, to *piped) (works func() bool) {
	near, far := net.Pipe()
	t.Cleanup(func() { near.Close() })
	p.config.Dial = func(context.Context, string, string) (net.Conn, error) { return near, nil }
	go func() {
		if to.welcome(t.Context(), far) != nil {
			far.Close()
		}
	}()
	go func() {
		if conn, _, err := to.acceptCall(t.Context()); err == nil {
			_, _ = io.Copy(io.Discard, conn)
			conn.Close()
		}
	}()
	conn, err := p.DialCall(t.Context(), id)
	synctest.Wait()
	return func() bool {
		if err == nil {
			_, err = conn.Write([]byte("x"))
		}
		return err == nil
	}
}

func TestARevocationClosesAndRejectsConnectionsInBothDirections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := certtest.New(t)
		a, b, c := newPiped(t, ca.Issue(t, "a"), ca), newPiped(t, ca.Issue(t, "b"), ca), newPiped(t, ca.Issue(t, "c"), ca)
		valid, out, in := a.connect(t, "c", c), a.connect(t, "b", b), b.connect(t, "a", a)
		require.True(t, out() && in())
		a.revoked = "b"
		a.recheck()
		assert.False(t, out())
		assert.False(t, in())
		assert.False(t, a.connect(t, "b", b)())
		assert.False(t, b.connect(t, "a", a)())
		assert.True(t, valid())
		assert.Len(t, a.tracked, 1)
	})
}

func TestRemovingACAClosesItsConnectionsPeerByPeerButExpiryClosesNone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old, next := certtest.New(t), certtest.New(t)
		own := next.Issue(t, "a")
		a, b, c := newPiped(t, own, old, next), newPiped(t, old.Issue(t, "b"), next), newPiped(t, old.Issue(t, "c"), next)
		first, second := a.connect(t, "b", b), c.connect(t, "a", a)
		b.set(next.Issue(t, "b"), next)
		renewed := a.connect(t, "b", b)

		time.Sleep(24 * time.Hour) // all certificates expire
		a.recheck()
		require.True(t, first() && second())
		a.set(own, next)
		a.recheck()
		assert.False(t, first())
		assert.True(t, second())
		a.recheck()
		assert.False(t, second())
		a.recheck()
		assert.True(t, renewed())
	})
}
