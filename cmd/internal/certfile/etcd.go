package certfile

import (
	"crypto/tls"
	"crypto/x509"
)

// Etcd returns the TLS configuration of the etcd port, whose files Config must name. Each handshake uses the certificates that are in
// use at that time, and fails unless an authority in EtcdClientCA has signed the client's certificate and it is not revoked.
func (k *Keeper) Etcd() *tls.Config {
	return &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		return &tls.Config{
			MinVersion:             k.config.MinVersion,
			NextProtos:             []string{"h2"},
			Certificates:           []tls.Certificate{*k.etcd.current.Load()},
			ClientAuth:             tls.RequireAndVerifyClientCert,
			ClientCAs:              poolOf(k.etcdClient),
			VerifyConnection:       k.checkRevoked,
			SessionTicketsDisabled: true,
		}, nil
	}}
}

func (k *Keeper) checkRevoked(state tls.ConnectionState) error {
	for _, chain := range state.VerifiedChains {
		if err := k.RevokedClient(chain); err != nil {
			return &RevokedError{err, chain[0].Subject.CommonName}
		}
	}
	return nil
}

// RevokedError is the error of a handshake on the etcd port whose client has sent a revoked certificate of a trusted CA.
type RevokedError struct {
	error
	CommonName string
}

// EtcdAuthorities returns the present CAs of the etcd port's clients, nil without that port.
func (k *Keeper) EtcdAuthorities() *x509.CertPool { return poolOf(k.etcdClient) }

// MainEtcd returns the TLS configuration for one connection to a Kubernetes cluster's main etcd. Like kube-apiserver it accepts
// TLS 1.2, since etcd 3.5.7 offers nothing newer.
func (k *Keeper) MainEtcd() *tls.Config {
	config := &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: poolOf(k.mainCA)}
	if pair := k.mainClient.value(); pair != nil {
		config.Certificates = []tls.Certificate{*pair}
	}
	return config
}
