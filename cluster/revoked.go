package cluster

import (
	"crypto/x509"
	"net"
)

// The peer port rejects a revoked certificate for Raft and RPCs, but not for queries: a replaced host is revoked, and must still learn that it
// was removed or its cluster was replaced. So its probes and membership checks get responses, but have no effect on this node (decision 28).

// JoinAttempt is a join that the cluster has accepted, or that this node has rejected because the certificate is revoked.
type JoinAttempt struct {
	ID          string
	From        net.Addr
	Certificate *x509.Certificate
	Rejected    error // from Config.Revoked; nil if the join was accepted
}

// provenChain returns the remote node's certificate chain, or nil if the connection has none.
func provenChain(conn net.Conn) []*x509.Certificate {
	if proof, ok := conn.(interface{ PeerCertificates() []*x509.Certificate }); ok {
		return proof.PeerCertificates()
	}
	return nil
}

// revoked returns an error if the remote node's certificate is revoked.
func (c *Config) revoked(conn net.Conn) error {
	if c.Revoked == nil {
		return nil
	}
	return c.Revoked(provenChain(conn))
}

// reportJoin logs a rejected join, and calls Config.AuditJoin. It rate limits rejections, because a rejected node retries twice a second.
func (n *Node) reportJoin(conn net.Conn, id string, rejected error) {
	if rejected != nil && !n.rejectedJoins.Log(conn.RemoteAddr(), rejected) {
		return
	}
	if chain := provenChain(conn); n.config.AuditJoin != nil && len(chain) > 0 {
		n.config.AuditJoin(JoinAttempt{ID: id, From: conn.RemoteAddr(), Certificate: chain[0], Rejected: rejected})
	}
}
