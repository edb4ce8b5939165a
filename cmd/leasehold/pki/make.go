package pki

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"k8s.io/client-go/util/keyutil"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/smallfile"
	"github.com/leasehold/leasehold/fsm/durable"
)

// Lifetimes of the certificates of Make. A certificate that ends within renewBefore is issued anew for its key, so that a
// development cluster which is started again now and then never has an expired one.
const (
	authorityLifetime   = 10 * 365 * 24 * time.Hour
	certificateLifetime = 365 * 24 * time.Hour
	renewBefore         = 30 * 24 * time.Hour
)

// Files names the PEM files of a development cluster. There are two authorities, so that no client certificate is accepted as a
// node's.
type Files struct {
	CA     KeyPair // signs the servers' and the clients' certificates
	PeerCA KeyPair // signs the nodes' certificates for each other
	Admin  KeyPair // a client certificate of user admin in group system:masters
	Nodes  map[string]NodeFiles
}

// NodeFiles names the PEM files of one node.
type NodeFiles struct {
	Server KeyPair // for the API port: localhost, 127.0.0.1 and ::1
	Peer   KeyPair // for the peer port, as server and as client: its DNS name is the node's ID
}

// KeyPair holds the paths of a certificate and of its private key.
type KeyPair struct {
	Cert, Key string
}

// Make makes or renews certificates for the administrator and for the nodes of these IDs: ca.crt, peer-ca.crt and admin.crt in
// dir, server.crt and peer.crt in dir/ID, each with its .key beside it. It keeps certificates that are valid at the time now, and
// further names of a server. It always keeps keys, so certificates that an authority signed stay valid after its renewal.
// Files appear whole or not at all and are readable by their owner alone. Each server also gets the DNS names in serverNames.
func Make(dir string, ids []string, now time.Time, serverNames ...string) (Files, error) {
	at := func(parts ...string) KeyPair { return KeyPairAt(filepath.Join(dir, filepath.Join(parts...))) }
	pki := Files{Nodes: map[string]NodeFiles{}}
	ca, err := makeAuthority(at("ca"), "leasehold-ca", now)
	if err != nil {
		return Files{}, err
	}
	pki.CA = ca.files
	peerCA, err := makeAuthority(at("peer-ca"), "leasehold-peer-ca", now)
	if err != nil {
		return Files{}, err
	}
	pki.PeerCA = peerCA.files
	if pki.Admin, err = ca.keepOrIssue(at("admin"), adminTemplate(), now); err != nil {
		return Files{}, err
	}
	for _, id := range ids {
		var node NodeFiles
		former, err := readCertificate(at(id, "server").Cert)
		if err != nil {
			return Files{}, err
		}
		server := serverTemplate(id)
		keepNames(&server, former)
		keepNames(&server, &x509.Certificate{DNSNames: serverNames})
		if node.Server, err = ca.keepOrIssue(at(id, "server"), server, now); err != nil {
			return Files{}, err
		}
		if node.Peer, err = peerCA.keepOrIssue(at(id, "peer"), peerTemplate(id), now); err != nil {
			return Files{}, err
		}
		pki.Nodes[id] = node
	}
	return pki, nil
}

// adminTemplate returns the administrator's client certificate. As in kube-apiserver, the common name is the user and the
// organizations are the groups.
func adminTemplate() x509.Certificate {
	return x509.Certificate{
		Subject:     pkix.Name{CommonName: "admin", Organization: []string{"system:masters"}},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
}

func serverTemplate(id string) x509.Certificate {
	return x509.Certificate{
		Subject:     pkix.Name{CommonName: id},
		DNSNames:    []string{"localhost"},
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
}

func peerTemplate(id string) x509.Certificate {
	return x509.Certificate{
		Subject:     pkix.Name{CommonName: id},
		DNSNames:    []string{id},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
}

// makeAuthority opens the root in files, or makes it. It renews the certificate if it is about to expire.
func makeAuthority(files KeyPair, name string, now time.Time) (*Authority, error) {
	key, err := makeKey(files.Key)
	if err != nil {
		return nil, err
	}
	current, err := readCertificate(files.Cert)
	if err != nil {
		return nil, err
	}
	if current != nil && current.IsCA && fresh(current, now) && key.PublicKey.Equal(current.PublicKey) {
		return &Authority{files: files, cert: current, key: key}, nil
	}
	template := rootTemplate(name, now.Add(authorityLifetime))
	cert, err := writeCertificate(files.Cert, template, key, &template, key, now)
	if err != nil {
		return nil, err
	}
	return &Authority{files: files, cert: cert, key: key}, nil
}

// keepOrIssue makes the certificate that template describes, for the key in files or a new one. It keeps a fresh one that vouches accepts.
func (a *Authority) keepOrIssue(files KeyPair, template x509.Certificate, now time.Time) (KeyPair, error) {
	key, err := makeKey(files.Key)
	if err != nil {
		return KeyPair{}, err
	}
	current, err := readCertificate(files.Cert)
	if err != nil {
		return KeyPair{}, err
	}
	if current != nil && fresh(current, now) && a.vouches(current, template) && key.PublicKey.Equal(current.PublicKey) {
		return files, nil
	}
	template.KeyUsage = x509.KeyUsageDigitalSignature
	template.NotAfter = now.Add(certificateLifetime)
	_, err = writeCertificate(files.Cert, template, key, a.cert, a.key, now)
	return files, err
}

// vouches reports whether this authority signed the certificate, and it matches template.
func (a *Authority) vouches(cert *x509.Certificate, template x509.Certificate) bool {
	groups := func(name pkix.Name) []string { return slices.Sorted(slices.Values(name.Organization)) } // DER reorders them
	return cert.CheckSignatureFrom(a.cert) == nil &&
		cert.Subject.CommonName == template.Subject.CommonName &&
		slices.Equal(groups(cert.Subject), groups(template.Subject)) &&
		slices.Equal(cert.DNSNames, template.DNSNames) &&
		slices.EqualFunc(cert.IPAddresses, template.IPAddresses, net.IP.Equal) &&
		slices.Equal(cert.ExtKeyUsage, template.ExtKeyUsage)
}

func fresh(cert *x509.Certificate, now time.Time) bool {
	return !now.Before(cert.NotBefore) && now.Add(renewBefore).Before(cert.NotAfter)
}

// writeCertificate signs a certificate for key and writes it to path.
func writeCertificate(path string, template x509.Certificate, key *ecdsa.PrivateKey, parent *x509.Certificate, signer crypto.PrivateKey, now time.Time) (*x509.Certificate, error) {
	der, err := sign(template, key.Public(), parent, signer, now)
	if err != nil {
		return nil, fmt.Errorf("failed to sign %s: %w", path, err)
	}
	if err := writePEM(path, "CERTIFICATE", der); err != nil {
		return nil, err
	}
	return x509.ParseCertificate(der)
}

// makeKey reads the key at path, or writes a new one.
func makeKey(path string) (*ecdsa.PrivateKey, error) {
	block, err := readPEM(path)
	if err != nil {
		return nil, err
	}
	if block != nil {
		parsed, err := keyutil.ParsePrivateKeyPEM(pem.EncodeToMemory(block)) // earlier versions wrote PKCS #8
		if err != nil {
			return nil, fmt.Errorf("private key %s: %w", path, err)
		}
		key, ok := parsed.(*ecdsa.PrivateKey)
		if !ok {
			return nil, fmt.Errorf("private key %s: not an ECDSA key", path)
		}
		return key, nil
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("private key %s: %w", path, err)
	}
	der, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		return nil, fmt.Errorf("private key %s: %w", path, err)
	}
	return key, writePEM(path, keyType, der)
}

// readCertificate returns nil if there is no file at path.
func readCertificate(path string) (*x509.Certificate, error) {
	block, err := readPEM(path)
	if block == nil || err != nil {
		return nil, err
	}
	cert, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("certificate %s: %w", path, err)
	}
	return cert, nil
}

// readPEM returns nil if there is no file at path. A file that is no PEM is an error, and is not replaced: it may belong to
// something else.
func readPEM(path string) (*pem.Block, error) {
	data, err := smallfile.Read(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	block, _ := pem.Decode(data)
	if block == nil {
		return nil, fmt.Errorf("%s: not a PEM file", path)
	}
	return block, nil
}

// KeyPairAt returns the paths of the pair that this package keeps at base: base.crt and base.key.
func KeyPairAt(base string) KeyPair { return KeyPair{Cert: base + ".crt", Key: base + ".key"} }

func writePEM(path, kind string, der []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return durable.WriteSecret(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}
