package testbed

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// Names of the files in the directory of secrets. A node's own files are in a subdirectory.
const (
	caFile     = "ca.crt"
	peerCAFile = "peer-ca.crt"
	etcdCAFile = "etcd-client-ca.crt"
	tokensFile = "tokens.csv"
	serverName = "server" // with .crt and .key
	peerName   = "peer"   // likewise
)

// writeSecrets creates the token file, the authorities for clients, etcd clients and peers, and each node's certificates.
func (t *Testbed) writeSecrets() (err error) {
	if t.clientCA, err = newAuthority("jepsen-ca"); err != nil {
		return err
	}
	if t.peerCA, err = newAuthority("jepsen-peer-ca"); err != nil {
		return err
	}
	if t.etcdCA, err = newAuthority("jepsen-etcd-client-ca"); err != nil {
		return err
	}
	return errors.Join(t.issueAll(), t.trustPeers(t.peerCA.pem), replaceFile(filepath.Join(t.secrets(), caFile), t.clientCA.pem),
		replaceFile(filepath.Join(t.secrets(), etcdCAFile), t.etcdCA.pem),
		replaceFile(filepath.Join(t.secrets(), tokensFile), []byte(t.token+",admin,admin,system:masters\n")), t.writeUsers())
}

// issueAll writes new keys and certificates for all nodes.
func (t *Testbed) issueAll() error {
	var errs []error
	for _, node := range t.order {
		own := filepath.Join(t.secrets(), node)
		host, _, _ := strings.Cut(t.net.addresses(node).public, ":")
		server := x509.Certificate{Subject: pkix.Name{CommonName: node}, IPAddresses: []net.IP{net.ParseIP(host), net.IPv4(127, 0, 0, 1)},
			DNSNames: []string{hostName(node)}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}
		peer := x509.Certificate{Subject: pkix.Name{CommonName: node}, DNSNames: []string{node},
			ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}}
		errs = append(errs, os.MkdirAll(own, 0o700), t.clientCA.issue(filepath.Join(own, serverName), server), t.peerCA.issue(filepath.Join(own, peerName), peer))
	}
	return errors.Join(errs...)
}

// certificate is a certificate with its key. The key of an authority is never written down.
type certificate struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
	pem  []byte
}

func newAuthority(name string) (*certificate, error) {
	return newCertificate(x509.Certificate{Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}, nil)
}

// issue writes a new key and the certificate that template describes to base.key and base.crt.
func (ca *certificate) issue(base string, template x509.Certificate) error {
	certificate, key, err := ca.sign(template)
	if err != nil {
		return err
	}
	return errors.Join(replaceFile(base+".key", key), replaceFile(base+".crt", certificate))
}

// sign returns the certificate that template describes and its new key, in PEM.
func (ca *certificate) sign(template x509.Certificate) (certificate, key []byte, err error) {
	template.KeyUsage = x509.KeyUsageDigitalSignature
	c, err := newCertificate(template, ca)
	if err != nil {
		return nil, nil, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(c.key)
	return c.pem, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), err
}

// newCertificate returns a certificate for a new key, self-signed if ca is nil. It is valid for a year, and from yesterday on, because a
// node's clock may be wrong.
func newCertificate(template x509.Certificate, ca *certificate) (*certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	ca = cmp.Or(ca, &certificate{cert: &template, key: key})
	template.NotBefore, template.NotAfter = time.Now().AddDate(0, 0, -1), time.Now().AddDate(1, 0, 0)
	der, err := x509.CreateCertificate(rand.Reader, &template, ca.cert, &key.PublicKey, ca.key)
	if err != nil {
		return nil, fmt.Errorf("failed to sign the certificate of %s: %w", template.Subject.CommonName, err)
	}
	cert, err := x509.ParseCertificate(der)
	return &certificate{cert, key, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})}, err
}
