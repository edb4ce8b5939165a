package testbed

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"net"
	"path/filepath"
)

// etcdClientName is the common name that may use the etcd ports.
const etcdClientName = "jepsen"

// etcdFlags returns the flags of serve that open a node's etcd port.
func (t *Testbed) etcdFlags(node string) []string {
	own := filepath.Join(t.secrets(), node, serverName)
	return []string{
		"--etcd-listen", t.net.addresses(node).etcd,
		"--etcd-cert-file", own + ".crt",
		"--etcd-key-file", own + ".key",
		"--etcd-client-ca-file", filepath.Join(t.secrets(), etcdCAFile),
		"--etcd-client-names", etcdClientName,
		"--publish-identity=true", "--coordinated-leader-election=true", // an etcd port turns their defaults off; later flags win
	}
}

// DialEtcd returns a TLS connection to a node's etcd port, over the link from the clients to the node. It needs Options.Etcd.
func (t *Testbed) DialEtcd(ctx context.Context, node string) (net.Conn, error) {
	c, err := newCertificate(x509.Certificate{Subject: pkix.Name{CommonName: etcdClientName}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}, t.etcdCA)
	if err != nil {
		return nil, err
	}
	address := t.net.addresses(node).publicEtcd
	conn, err := t.net.dial(ctx, address)
	if err != nil {
		return nil, err
	}
	host, _, _ := net.SplitHostPort(address)
	config := &tls.Config{ServerName: host, RootCAs: x509.NewCertPool(), NextProtos: []string{"h2"},
		Certificates: []tls.Certificate{{Certificate: [][]byte{c.cert.Raw}, PrivateKey: c.key}}}
	config.RootCAs.AddCert(t.clientCA.cert)
	return tls.Client(conn, config), nil
}
