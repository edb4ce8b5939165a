package ca

import (
	"crypto/x509"
	"encoding/pem"
	"slices"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/bundle"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/fileset"
)

// KeyPair holds the paths of a certificate and of its private key.
type KeyPair struct {
	Cert, Key string
}

// KeyPairAt returns the paths of the pair that this package keeps at base: base.crt and base.key.
func KeyPairAt(base string) KeyPair { return KeyPair{Cert: base + ".crt", Key: base + ".key"} }

// AddTo adds a certificate, readable by all users, and its key, readable by its owner. The key is replaced first: a node that
// reads the files in between finds a pair that does not match, and retries.
func (at KeyPair) AddTo(out *fileset.Set, cert, key []byte) {
	out.Add(at.Key, key, 0o600)
	out.Add(at.Cert, cert, 0o644)
}

// CertificatesIn returns the certificates of a PEM file, nil if it is none.
func CertificatesIn(data []byte) []*x509.Certificate { return bundle.Certificates(data) }

func Encode(all []*x509.Certificate) (text []byte) {
	for _, c := range all {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	return text
}

// WithCAs returns the certificates of two PEM files, each once.
func WithCAs(current, added []byte) []byte {
	return append(Encode(CertificatesIn(current)), WithoutCAs(added, current)...)
}

// WithoutCAs returns those certificates of a PEM file that another lacks, nil if there are none.
func WithoutCAs(current, removed []byte) []byte {
	gone := CertificatesIn(removed)
	return Encode(slices.DeleteFunc(CertificatesIn(current), func(authority *x509.Certificate) bool { return slices.ContainsFunc(gone, authority.Equal) }))
}
