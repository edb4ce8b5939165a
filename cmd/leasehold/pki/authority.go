package pki

import (
	"crypto/x509"
	"time"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/ca"
)

// KeyPair holds the paths of a certificate and of its private key.
type KeyPair struct {
	Cert, Key string
}

// KeyPairAt returns the paths of the pair that this package keeps at base: base.crt and base.key.
func KeyPairAt(base string) KeyPair { return KeyPair(ca.KeyPairAt(base)) }

// Authority is a certificate authority that can sign: the operator's own, or one that this package made.
type Authority struct{ signer ca.Authority }

// OpenAuthority reads an authority's certificate and key: RSA, ECDSA or Ed25519. The file may hold the authorities above it
// too.
func OpenAuthority(files KeyPair) (*Authority, error) {
	signer, err := ca.OpenAuthority(ca.KeyPair(files))
	if err != nil {
		return nil, err
	}
	return &Authority{*signer}, nil
}

// Issue returns a new key and the certificate that template describes, in PEM, valid from an hour ago for so many days.
// It fails if the constraints of the authority, or of one above it, would make clients reject the certificate.
func (a *Authority) Issue(template x509.Certificate, days int, now time.Time) (cert, key []byte, err error) {
	return a.signer.Issue(template, days, now)
}

// NewAuthority returns a new key and the certificate of a root, in PEM.
func NewAuthority(name string, days int, now time.Time) (cert, key []byte, err error) {
	return ca.NewAuthority(name, days, now)
}

// Names returns the names and addresses that a certificate is for, to be printed.
func Names(leaf *x509.Certificate) []string { return ca.Names(leaf) }
