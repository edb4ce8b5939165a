package ca

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/certfile"
	"github.com/leasehold/leasehold/cmd/internal/smallfile"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/fileset"
)

const Day = 24 * time.Hour

// Backdated is how long before its creation a certificate becomes valid, for clocks that are behind.
const Backdated = time.Hour

// keyType is the PEM type of new keys, SEC 1. fabric8's Java client takes every key in PKCS #8 for RSA (Config.getKeyAlgorithm).
const keyType = "EC PRIVATE KEY"

// Authority is a certificate authority that can sign: the operator's own, or one that this package made.
type Authority struct {
	Files KeyPair
	Cert  *x509.Certificate
	key   crypto.PrivateKey
	All   []*x509.Certificate // of the file, Cert first; only AuthorityOf sets it
	PEM   []byte              // the same, for clients to trust: OpenSSL needs a chain up to a root. Nodes trust less, see Separate
	chain []byte              // PEM of the intermediate certificates, which must follow an issued one
}

// OpenAuthority reads an authority's certificate and key: RSA, ECDSA or Ed25519. The file may hold the authorities above it
// too.
func OpenAuthority(files KeyPair) (*Authority, error) {
	pair, certPEM, err := certfile.ReadPair(files.Cert, files.Key)
	if errors.Is(err, fs.ErrNotExist) && fileset.Exists(files.Cert) {
		return nil, fmt.Errorf("%w\nin a git checkout, run this command in the directory that has the keys instead. Otherwise, restore the key of the CA, or use your own CA. If the key is permanently lost, see `leasehold pki rotate --help`", err)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w\nno CA was found. Do one of the following:\n  - run this command where you ran `leasehold init`, or specify --dir\n  - create a CA with `leasehold pki init`\n  - use your own CA", err)
	}
	if err != nil {
		return nil, err
	}
	return AuthorityOf(files, pair, certPEM)
}

// OpenWithoutKey is like OpenAuthority, but the key may be missing. The result then cannot sign.
func OpenWithoutKey(files KeyPair) (*Authority, error) {
	data, _ := smallfile.Read(files.Cert) // OpenAuthority reports an error
	if all := CertificatesIn(data); len(all) > 0 && !fileset.Exists(files.Key) {
		return &Authority{Files: files, Cert: all[0], All: all, PEM: Encode(all)}, nil
	}
	return OpenAuthority(files)
}

// CanSign reports whether the authority has its key.
func (a *Authority) CanSign() bool { return a.key != nil }

// AuthorityOf checks that pair can sign. Errors name files.Cert.
func AuthorityOf(files KeyPair, pair *tls.Certificate, certPEM []byte) (*Authority, error) {
	a := &Authority{Files: files, Cert: pair.Leaf, key: pair.PrivateKey, PEM: certPEM}
	switch {
	case !a.Cert.IsCA:
		return nil, fmt.Errorf("%s is not a CA certificate: its basic constraints lack CA:TRUE", files.Cert)
	case a.Cert.KeyUsage != 0 && a.Cert.KeyUsage&x509.KeyUsageCertSign == 0:
		return nil, fmt.Errorf("%s cannot sign certificates: its key usage lacks keyCertSign", files.Cert)
	}
	for _, der := range pair.Certificate {
		cert, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", files.Cert, err)
		}
		a.All = append(a.All, cert)
		if !bytes.Equal(cert.RawSubject, cert.RawIssuer) { // clients that trust a root have it
			a.chain = append(a.chain, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
		}
	}
	return a, nil
}

// Same reports whether two authorities sign with the same key.
func (a *Authority) Same(other *Authority) bool {
	public, ok := a.Cert.PublicKey.(interface{ Equal(crypto.PublicKey) bool })
	return ok && public.Equal(other.Cert.PublicKey)
}

// Issue returns a new key and the certificate that template describes, in PEM, valid from an hour ago for so many days.
// It fails if the constraints of the authority, or of one above it, would make clients reject the certificate.
func (a *Authority) Issue(template x509.Certificate, days int, now time.Time) (cert, key []byte, err error) {
	template.NotAfter = now.Add(time.Duration(days) * Day)
	if template.NotAfter.After(a.Cert.NotAfter) {
		ends, left := a.Cert.NotAfter.UTC().Format(time.RFC3339), int(a.Cert.NotAfter.Sub(now)/Day)
		if left < 1 {
			return nil, nil, fmt.Errorf("CA %s is valid only until %s; renew it, or use another CA", a.Files.Cert, ends)
		}
		return nil, nil, fmt.Errorf("--days: the certificate would outlive CA %s, which expires at %s; specify at most %d", a.Files.Cert, ends, left)
	}
	template.KeyUsage = x509.KeyUsageDigitalSignature
	cert, key, err = SignNew(template, a.Cert, a.key, now)
	if err != nil {
		return nil, nil, err
	}
	if now.Before(a.Cert.NotBefore) {
		err = a.try(template, now)
	} else {
		err = a.verify(CertificatesIn(cert)[0], now)
	}
	if err != nil {
		return nil, nil, a.explain(template, err, now)
	}
	return append(cert, a.chain...), key, nil
}

// NewAuthority returns a new key and the certificate of a root, in PEM.
func NewAuthority(name string, days int, now time.Time) (cert, key []byte, err error) {
	return SignNew(RootTemplate(name, now.Add(time.Duration(days)*Day)), nil, nil, now)
}

func RootTemplate(name string, ends time.Time) x509.Certificate {
	return x509.Certificate{
		Subject:               pkix.Name{CommonName: name},
		NotAfter:              ends,
		IsCA:                  true,
		BasicConstraintsValid: true,
		MaxPathLenZero:        true,
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
}

// SignNew makes a key and a certificate for it, in PEM. Without a parent the certificate is self-signed.
func SignNew(template x509.Certificate, parent *x509.Certificate, signer crypto.PrivateKey, now time.Time) (cert, key []byte, err error) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	if parent == nil {
		parent, signer = &template, private
	}
	der, err := Sign(template, private.Public(), parent, signer, now)
	if err != nil {
		return nil, nil, err
	}
	keyDER, err := x509.MarshalECPrivateKey(private)
	if err != nil {
		return nil, nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: keyType, Bytes: keyDER}), nil
}

// Sign returns a certificate for a public key, in DER, by default valid from an hour ago, with a random serial number.
func Sign(template x509.Certificate, public crypto.PublicKey, parent *x509.Certificate, signer crypto.PrivateKey, now time.Time) ([]byte, error) {
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127))
	if err != nil {
		return nil, fmt.Errorf("failed to generate a serial number: %w", err)
	}
	template.SerialNumber = serial
	if template.NotBefore.IsZero() {
		template.NotBefore = now.Add(-Backdated)
	}
	return x509.CreateCertificate(rand.Reader, &template, parent, public, signer)
}

// Reissue returns a new key, and a certificate with the subject and validity of another, as far as the CA is valid.
func (a *Authority) Reissue(former *x509.Certificate) (cert, key []byte, err error) {
	template := x509.Certificate{
		RawSubject: former.RawSubject, NotBefore: former.NotBefore, NotAfter: former.NotAfter,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	if template.NotAfter.After(a.Cert.NotAfter) {
		template.NotAfter = a.Cert.NotAfter
	}
	if cert, key, err = SignNew(template, a.Cert, a.key, time.Now()); err != nil {
		return nil, nil, err
	}
	return append(cert, a.chain...), key, a.verify(CertificatesIn(cert)[0], time.Now())
}
