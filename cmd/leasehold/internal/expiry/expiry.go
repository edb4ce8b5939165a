// Package expiry decides when a client certificate deserves a warning, so that its user and the nodes agree.
package expiry

import (
	"crypto/x509"
	"time"
)

const day = 24 * time.Hour

// Soon reports whether cert expires within 30 days, and has not expired yet. It ignores one that lasts a day or less: a machine renews it.
func Soon(cert *x509.Certificate, now time.Time) bool {
	left := cert.NotAfter.Sub(now)
	return left >= 0 && left < 30*day && cert.NotAfter.Sub(cert.NotBefore) > day+time.Hour // pki backdates by an hour
}
