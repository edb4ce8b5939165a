package cluster

import (
	"crypto/x509"
	"net"
)

// A node with a revoked certificate cannot use Raft or RPCs. Its probes and membership checks still get a response, but have no effect. This lets a
// host that was replaced, and therefore revoked, learn that it was removed or that its cluster was replaced (docs/decisions, number 28).

// JoinAttempt is a join that the cluster has accepted, or that this node has rejected because the certificate is revoked.
type JoinAttempt struct {
	ID          string
	From        net.Addr
	Certificate *x509.Certificate
	Rejected    error // from Config.Revoked; nil if the join was accepted
}

// peerCertChain returns the remote node's certificate chain, or nil if the connection has none.
func peerCertChain(conn net.Conn) []*x509.Certificate {
	if authenticated, ok := conn.(interface{ PeerCertificates() []*x509.Certificate }); ok {
		return authenticated.PeerCertificates()
	}
	return nil
}

func (c *Config) checkNotRevoked(conn net.Conn) error {
	if c.Revoked == nil {
		return nil
	}
	return c.Revoked(peerCertChain(conn))
}

// reportJoin logs a rejected join, and calls Config.AuditJoin. It rate limits rejections, because a rejected node retries twice a second.
func (n *Node) reportJoin(conn net.Conn, id string, rejectionErr error) {
	if rejectionErr != nil && !n.rejectedJoins.Log(conn.RemoteAddr(), rejectionErr) {
		return
	}
	if chain := peerCertChain(conn); n.config.AuditJoin != nil && len(chain) > 0 {
		n.config.AuditJoin(JoinAttempt{ID: id, From: conn.RemoteAddr(), Certificate: chain[0], Rejected: rejectionErr})
	}
}
