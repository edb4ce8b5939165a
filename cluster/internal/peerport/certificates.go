package peerport

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"
)

// mutualTLS is the Handshaker of production. It calls both functions for each handshake, so that rotated files take effect.
type mutualTLS struct {
	certificate func() *tls.Certificate
	roots       func() *x509.CertPool
}

func (m mutualTLS) Server(ctx context.Context, raw net.Conn, supported []string, verify func(protocol string, offered, names []string) error) (net.Conn, error) {
	var offered []string
	conn := tls.Server(raw, &tls.Config{
		MinVersion:   tls.VersionTLS13,
		Certificates: []tls.Certificate{*m.certificate()},
		ClientAuth:   tls.RequireAndVerifyClientCert,
		ClientCAs:    m.roots(),
		NextProtos:   supported,
		GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			offered = hello.SupportedProtos
			return nil, nil // go on with this one
		},
		VerifyConnection: func(state tls.ConnectionState) error {
			return verify(state.NegotiatedProtocol, offered, names(state.PeerCertificates[0]))
		},
		// A resumed session would not be verified anew.
		SessionTicketsDisabled: true,
	})
	return conn, conn.HandshakeContext(ctx)
}

// Client verifies the certificate chain itself, because crypto/tls accepts only DNS names, and an ID need not be one.
func (m mutualTLS) Client(ctx context.Context, raw net.Conn, offered []string, verify func(protocol string, names []string) error) (net.Conn, error) {
	conn := tls.Client(raw, &tls.Config{
		MinVersion:         tls.VersionTLS13,
		Certificates:       []tls.Certificate{*m.certificate()},
		NextProtos:         offered,
		InsecureSkipVerify: true, // VerifyConnection does it
		VerifyConnection: func(state tls.ConnectionState) error {
			if err := verifyChain(state.PeerCertificates, m.roots(), x509.ExtKeyUsageServerAuth, time.Now()); err != nil {
				return err
			}
			return verify(state.NegotiatedProtocol, names(state.PeerCertificates[0]))
		},
	})
	err := conn.HandshakeContext(ctx)
	if err != nil && strings.Contains(err.Error(), "no application protocol") { // crypto/tls has no error value for it
		err = fmt.Errorf("%w: check that this is the node's peer port (--peer-listen), not its API port", err)
	}
	return conn, err
}

func verifyChain(chain []*x509.Certificate, roots *x509.CertPool, usage x509.ExtKeyUsage, at time.Time) error {
	intermediates := x509.NewCertPool()
	for _, certificate := range chain[1:] {
		intermediates.AddCert(certificate)
	}
	_, err := chain[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: intermediates, KeyUsages: []x509.ExtKeyUsage{usage}, CurrentTime: at})
	return err
}

// names returns the IDs that a certificate may prove: its DNS names and its common name.
func names(certificate *x509.Certificate) []string {
	all := slices.Clone(certificate.DNSNames)
	if name := certificate.Subject.CommonName; name != "" {
		all = append(all, name)
	}
	return all
}
