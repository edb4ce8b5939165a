package certfile

import (
	"crypto/x509"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/smallfile"
	"github.com/leasehold/leasehold/httpapi/pemfile"
)

// Authorities are the trusted authorities in a PEM file. There can be several, as during a rotation.
type Authorities struct {
	pool         *x509.CertPool
	certificates []*x509.Certificate
	warnings     []string
}

// ReadAuthorities reads a PEM file.
func ReadAuthorities(path string) (*Authorities, error) {
	data, err := smallfile.ReadUpTo(path, smallfile.BundleLimit)
	if err != nil {
		return nil, err
	}
	return parseAuthorities(File{Path: path}, data)
}

// Pool returns the authorities as a pool for crypto/tls. The caller must not change it.
func (a *Authorities) Pool() *x509.CertPool { return a.pool }

// Certificates returns the authorities in the order of the file, nil for a nil receiver. The caller must not change them.
func (a *Authorities) Certificates() []*x509.Certificate {
	if a == nil {
		return nil
	}
	return a.certificates
}

func parseAuthorities(file File, data []byte) (*Authorities, error) {
	all, err := pemfile.Certificates(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	a := &Authorities{pool: x509.NewCertPool()}
	for _, one := range all {
		a.pool.AddCert(one.Certificate)
		a.certificates = append(a.certificates, one.Certificate)
		if !signs(one.Certificate) {
			a.warnings = append(a.warnings, fmt.Sprintf("%s: line %d: %s is not a CA: the certificate itself is trusted, but certificates signed by it are not", file, one.Line, one.Subject))
		}
	}
	return a, nil
}

// signs reports whether x509.Certificate.CheckSignatureFrom would accept signatures by a certificate.
func signs(c *x509.Certificate) bool {
	constrained := c.Version == 3 && !c.BasicConstraintsValid || c.BasicConstraintsValid && !c.IsCA
	return !constrained && (c.KeyUsage == 0 || c.KeyUsage&x509.KeyUsageCertSign != 0)
}

// soonest returns when the first of the certificates expires.
func soonest(all []*x509.Certificate) time.Time {
	var first time.Time
	for _, certificate := range all {
		if first.IsZero() || certificate.NotAfter.Before(first) {
			first = certificate.NotAfter
		}
	}
	return first
}
