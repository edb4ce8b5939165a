// Package clientcert keeps the verification of a connection's client certificate up to date. It starts no goroutine.
package clientcert

import (
	"crypto/x509"
	"errors"
	"fmt"
	"time"
)

// refusedFor is how long a rejected certificate is not verified again. A verification can cost far more than a request.
const refusedFor = 10 * time.Second

// ErrRevoked matches the error for a valid certificate that is revoked.
var ErrRevoked = errors.New("certificate is revoked")

// Revocations is auth.Revocations.
type Revocations interface {
	Check(chain []*x509.Certificate) error
}

// Cache holds the result for one certificate. It is not safe for concurrent use.
type Cache struct {
	authorities *x509.CertPool
	revocations Revocations
	until       time.Time
	chains      [][]*x509.Certificate // nil if the certificate is not valid
	err         error
}

// Verify returns an error unless the first of the certificates sent is valid now, and no certificate of its chains is revoked. It checks
// signatures only when the authorities have changed or the result has expired. revocations may be nil.
func (c *Cache) Verify(sent []*x509.Certificate, authorities *x509.CertPool, revocations Revocations) error {
	now := time.Now()
	stale := c.authorities != authorities || !now.Before(c.until)
	if stale {
		c.authorities, c.until = authorities, now.Add(refusedFor)
		if c.chains, c.err = verify(sent, authorities); c.err == nil {
			c.until = expiry(c.chains[0])
		}
	}
	if c.chains != nil && (stale || c.revocations != revocations) {
		c.revocations, c.err = revocations, checkRevoked(c.chains, revocations)
	}
	return c.err
}

func verify(sent []*x509.Certificate, authorities *x509.CertPool) ([][]*x509.Certificate, error) {
	options := x509.VerifyOptions{Roots: authorities, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	for _, certificate := range sent[1:] {
		options.Intermediates.AddCert(certificate)
	}
	chains, err := sent[0].Verify(options)
	if err != nil && time.Now().After(sent[0].NotAfter) {
		// crypto/x509 reports the expiry before it checks any signature, but expiry is the cause only if nothing else is wrong.
		options.CurrentTime = sent[0].NotAfter
		if _, other := sent[0].Verify(options); other != nil {
			err = fmt.Errorf("the certificate has expired, and also fails verification for another reason: %v", other) // not %w: see auth.Authenticator.Authenticate
		}
	}
	return chains, err
}

func expiry(chain []*x509.Certificate) time.Time {
	first := chain[0].NotAfter
	for _, certificate := range chain {
		if certificate.NotAfter.Before(first) {
			first = certificate.NotAfter
		}
	}
	return first
}

func checkRevoked(chains [][]*x509.Certificate, revocations Revocations) error {
	if revocations == nil {
		return nil
	}
	for _, chain := range chains {
		if err := revocations.Check(chain); err != nil {
			return revokedError{err}
		}
	}
	return nil
}

type revokedError struct{ error }

func (revokedError) Is(target error) bool { return target == ErrRevoked }
