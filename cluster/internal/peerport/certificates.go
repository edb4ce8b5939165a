package peerport

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
)

var (
	// ErrNotMember says that a node is not a member of the cluster.
	ErrNotMember = errors.New("not a member of the cluster")
	// ErrWrongPeer says that another node than the one that was dialed proved itself at the other end.
	ErrWrongPeer = errors.New("certificate names another node")

	errNoAddress = errors.New("no address is known")
)

// serverTLS returns the TLS configuration for one accepted connection. The caller must have a certificate of the peers'
// authority; identify finds out which member that names. Certificate and Roots are read anew for each handshake, so
// that changes of their files take effect.
func (p *Port) serverTLS() *tls.Config {
	var offered []string
	return &tls.Config{
		MinVersion:   tls.VersionTLS13,
		Certificates: []tls.Certificate{*p.config.Certificate()},
		ClientAuth:   tls.RequireAndVerifyClientCert,
		ClientCAs:    p.config.Roots(),
		NextProtos:   []string{protocolRaft, protocolCall, protocolJoin},
		GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			offered = hello.SupportedProtos
			return nil, nil // go on with this one
		},
		VerifyConnection: func(state tls.ConnectionState) error {
			if state.NegotiatedProtocol == protocolJoin {
				return accepts(state.PeerCertificates[0], "")
			}
			id, err := p.identify(state)
			if errors.Is(err, ErrNotMember) && state.NegotiatedProtocol == protocolRaft && p.mayHaveJoined(offered) {
				return nil
			}
			if err != nil {
				return err
			}
			return p.recognize(id, offered)
		},
		// A resumed session would not be verified anew.
		SessionTicketsDisabled: true,
	}
}

// clientTLS returns the TLS configuration for a connection to node id, or to any node if id is empty. It verifies the
// certificate chain itself, because crypto/tls accepts only DNS names, and an ID need not be one.
func (p *Port) clientTLS(id, protocol string, marks ...string) *tls.Config {
	return &tls.Config{
		MinVersion:         tls.VersionTLS13,
		Certificates:       []tls.Certificate{*p.config.Certificate()},
		NextProtos:         append([]string{protocol}, marks...),
		InsecureSkipVerify: true, // VerifyConnection does it
		VerifyConnection: func(state tls.ConnectionState) error {
			if state.NegotiatedProtocol != protocol {
				return fmt.Errorf("peer does not speak %s", protocol)
			}
			intermediates := x509.NewCertPool()
			for _, certificate := range state.PeerCertificates[1:] {
				intermediates.AddCert(certificate)
			}
			_, err := state.PeerCertificates[0].Verify(x509.VerifyOptions{
				Roots:         p.config.Roots(),
				Intermediates: intermediates,
				KeyUsages:     []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
			})
			if err != nil {
				return err
			}
			return accepts(state.PeerCertificates[0], id)
		},
	}
}

// identify returns the ID of the member at the other end. A certificate that names no member, or several, is an error.
func (p *Port) identify(state tls.ConnectionState) (string, error) {
	if state.NegotiatedProtocol == "" {
		return "", errors.New("peer asks for no protocol")
	}
	var members []string
	for _, name := range names(state.PeerCertificates[0]) {
		if p.config.Member(name) && !slices.Contains(members, name) {
			members = append(members, name)
		}
	}
	switch len(members) {
	case 0:
		return "", fmt.Errorf("%v: %w", names(state.PeerCertificates[0]), ErrNotMember)
	case 1:
		return members[0], nil
	}
	return "", fmt.Errorf("certificate names several members: %v", members)
}

// names returns the IDs that a certificate may prove: its DNS names and its common name.
func names(certificate *x509.Certificate) []string {
	all := slices.Clone(certificate.DNSNames)
	if name := certificate.Subject.CommonName; name != "" {
		all = append(all, name)
	}
	return all
}
