package raftnet

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/internal/certtest"
	"github.com/leasehold/leasehold/cluster/internal/peerport"
)

// listenLoopback returns the library's network transport on an ephemeral port.
func listenLoopback(t *testing.T) *raft.NetworkTransport {
	transport := loopbackTransport(t)
	t.Cleanup(func() { require.NoError(t, transport.Close()) })
	return transport
}

func loopbackTransport(t *testing.T) *raft.NetworkTransport {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	return newNetworkTransport(plainLayer{listener}, nil, hclog.NewNullLogger())
}

// plainLayer is TCP without TLS, for tests.
type plainLayer struct{ net.Listener }

func (plainLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return net.DialTimeout("tcp", string(address), timeout)
}

// raftConfig has the timeouts of the product.
func raftConfig(id raft.ServerID) *raft.Config {
	config := raft.DefaultConfig()
	config.LocalID = id
	config.HeartbeatTimeout = 500 * time.Millisecond
	config.ElectionTimeout = 500 * time.Millisecond
	config.LeaderLeaseTimeout = 500 * time.Millisecond
	config.CommitTimeout = 20 * time.Millisecond
	config.Logger = hclog.NewNullLogger()
	return config
}

// openPorts opens the peer ports of members that know each other's addresses, until the test ends.
func openPorts(t *testing.T, ids ...string) map[string]*peerport.Port {
	authority := certtest.New(t)
	addresses := make(map[string]string)
	listeners := make(map[string]net.Listener)
	for _, id := range ids {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		addresses[id], listeners[id] = listener.Addr().String(), listener
	}
	ports := make(map[string]*peerport.Port)
	for _, id := range ids {
		certificate := authority.Issue(t, id)
		port := peerport.Listen(peerport.Config{
			ID:          id,
			Certificate: func() *tls.Certificate { return &certificate },
			Roots:       func() *x509.CertPool { return authority.Roots },
			Listener:    listeners[id],
			Resolve:     func(id string) []string { return []string{addresses[id]} },
			Member:      func(id string) bool { return slices.Contains(ids, id) },
			Introduce:   func(string) peerport.Introduction { return peerport.Introduction{} },
			AcceptRaft: func(_ string, caller peerport.Introduction) error {
				if caller.Strict {
					return errors.New("another incarnation")
				}
				return nil
			},
			Logger: hclog.NewNullLogger(),
		})
		t.Cleanup(func() { require.NoError(t, port.Close()) })
		ports[id] = port
	}
	return ports
}
