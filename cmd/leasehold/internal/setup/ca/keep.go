package ca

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

	"github.com/leasehold/leasehold/cluster/durable"
	"github.com/leasehold/leasehold/cmd/internal/smallfile"
)

// Lifetimes of the certificates of Make. A certificate that ends within renewBefore is issued anew for its key, so that a
// development cluster which is started again now and then never has an expired one.
const (
	authorityLifetime   = 10 * 365 * 24 * time.Hour
	certificateLifetime = 365 * 24 * time.Hour
	renewBefore         = 30 * 24 * time.Hour
)

// MakeAuthority opens the root in files, or makes it. It renews the certificate if it is about to expire.
func MakeAuthority(files KeyPair, name string, now time.Time) (*Authority, error) {
	key, err := makeKey(files.Key)
	if err != nil {
		return nil, err
	}
	current, err := ReadCertificate(files.Cert)
	if err != nil {
		return nil, err
	}
	if current != nil && current.IsCA && fresh(current, now) && key.PublicKey.Equal(current.PublicKey) {
		return &Authority{Files: files, Cert: current, key: key}, nil
	}
	template := RootTemplate(name, now.Add(authorityLifetime))
	cert, err := writeCertificate(files.Cert, template, key, &template, key, now)
	if err != nil {
		return nil, err
	}
	return &Authority{Files: files, Cert: cert, key: key}, nil
}

// KeepOrIssue makes the certificate that template describes, for the key in files or a new one. It keeps a fresh one that Vouches accepts.
func (a *Authority) KeepOrIssue(files KeyPair, template x509.Certificate, now time.Time) (KeyPair, error) {
	key, err := makeKey(files.Key)
	if err != nil {
		return KeyPair{}, err
	}
	current, err := ReadCertificate(files.Cert)
	if err != nil {
		return KeyPair{}, err
	}
	if current != nil && fresh(current, now) && a.Vouches(current, template) && key.PublicKey.Equal(current.PublicKey) {
		return files, nil
	}
	template.KeyUsage = x509.KeyUsageDigitalSignature
	template.NotAfter = now.Add(certificateLifetime)
	_, err = writeCertificate(files.Cert, template, key, a.Cert, a.key, now)
	return files, err
}

// Vouches reports whether this authority signed the certificate, and it matches template.
func (a *Authority) Vouches(cert *x509.Certificate, template x509.Certificate) bool {
	groups := func(name pkix.Name) []string { return slices.Sorted(slices.Values(name.Organization)) } // DER reorders them
	return cert.CheckSignatureFrom(a.Cert) == nil &&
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
	der, err := Sign(template, key.Public(), parent, signer, now)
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

// ReadCertificate returns nil if there is no file at path.
func ReadCertificate(path string) (*x509.Certificate, error) {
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

func writePEM(path, kind string, der []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return durable.WriteSecret(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}
