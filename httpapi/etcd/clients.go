package etcd

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/leasehold/leasehold/httpapi/auth"
	"github.com/leasehold/leasehold/httpapi/internal/clientcert"
	"github.com/leasehold/leasehold/httpapi/internal/recheck"
)

// closeAfter is the time for the calls in progress on a connection whose certificate is no longer valid. It is well within the 2.5 s for
// which etcd's client retries the later ones. gRPC cannot send GOAWAY to a single connection.
const closeAfter = 500 * time.Millisecond

var errUnverified = status.Error(codes.Unauthenticated, "the client has no verified certificate")

// observedTLS makes a client of each connection. It reports the handshakes that fail, of which gRPC tells nobody.
type observedTLS struct {
	credentials.TransportCredentials
	server *Server
}

func (o observedTLS) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	s := o.server
	conn, info, err := o.TransportCredentials.ServerHandshake(raw)
	if err != nil {
		if s.config.HandshakeFailed != nil {
			s.config.HandshakeFailed(raw.RemoteAddr(), err)
		}
		return nil, nil, err
	}
	c := &client{Conn: conn, TLSInfo: info.(credentials.TLSInfo), raw: raw, config: &s.config}
	if err := s.connecting(c); err != nil {
		return nil, nil, errors.Join(err, conn.Close())
	}
	c.stopRechecks = recheck.Start(c.valid)
	return c, c, nil
}

func (s *Server) connecting(c *client) error {
	if s.config.Connecting == nil || c.admit() != nil {
		return nil // each call gets admit's error
	}
	ctx, cancel := context.WithTimeout(s.stopping, connectTimeout/2)
	defer cancel()
	return s.config.Connecting(ctx)
}

// admit returns an error if the client may not call.
func (s *Server) admit(ctx context.Context) error {
	if s.config.TLS == nil {
		return nil
	}
	if caller, ok := peer.FromContext(ctx); ok {
		if c, ok := caller.AuthInfo.(*client); ok {
			err := c.admit()
			if err != nil && s.config.Unlisted != nil && status.Code(err) == codes.PermissionDenied {
				s.config.Unlisted(c.State.PeerCertificates[0].Subject.CommonName)
			}
			return err
		}
	}
	return errUnverified
}

// client is a TLS connection and its credentials.AuthInfo.
type client struct {
	net.Conn
	credentials.TLSInfo
	raw          net.Conn // closing it does not wait for the client
	config       *Config
	stopRechecks func()

	mu      sync.Mutex // guards what follows
	cache   clientcert.Cache
	closing bool
}

func (c *client) admit() error {
	if len(c.State.VerifiedChains) == 0 {
		return errUnverified
	}
	if !c.valid() {
		// etcd's client reads its certificate file for each handshake, so its retry succeeds if the file was renewed. After
		// Unauthenticated it would fail the call, and cancel its watches.
		return errTryElsewhere
	}
	if name := c.State.PeerCertificates[0].Subject.CommonName; !slices.Contains(c.config.ClientNames, name) {
		return status.Errorf(codes.PermissionDenied, "the certificate's common name %q is not listed in --etcd-client-names", name)
	}
	return nil
}

// valid reports whether a certificate that the handshake has verified is still valid. If not, it has the connection closed.
func (c *client) valid() bool {
	if c.config.Authorities == nil || len(c.State.VerifiedChains) == 0 {
		return true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closing {
		return false
	}
	err := c.verify()
	if err != nil {
		c.closing = true
		time.AfterFunc(closeAfter, func() { _ = c.raw.Close() })
		c.config.Logger.Warn("closing a connection whose client certificate is no longer valid", "from", c.RemoteAddr().String(), "error", hclog.Quote(err.Error()))
	}
	return err == nil
}

func (c *client) verify() error {
	authorities := c.config.Authorities()
	if authorities == nil { // crypto/x509 would use those of the system
		return auth.ErrUnknownCertificate
	}
	var revocations auth.Revocations
	if c.config.Revocations != nil {
		revocations = c.config.Revocations()
	}
	return c.cache.Verify(c.State.PeerCertificates, authorities, revocations)
}

func (c *client) Close() error {
	c.stopRechecks()
	return c.Conn.Close()
}
