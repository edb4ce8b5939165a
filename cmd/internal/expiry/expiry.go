// Package expiry decides when a certificate deserves a warning, so that nodes, clients, status and alerts agree.
package expiry

import (
	"crypto/x509"
	"time"
)

const day = 24 * time.Hour

// Notice returns how long before its expiry the warnings about a certificate begin: 30 days or a quarter of its lifetime, whichever is less.
func Notice(notBefore, notAfter time.Time) time.Duration {
	return min(30*day, max(0, notAfter.Sub(notBefore)/4))
}

// ClientNotice is Notice for a client certificate. It is 0 for one that lasts a day or less: client-go runs a credential plugin again only
// once its certificate has expired.
func ClientNotice(notBefore, notAfter time.Time) time.Duration {
	if notAfter.Sub(notBefore) <= day+time.Hour { // pki backdates by an hour
		return 0
	}
	return Notice(notBefore, notAfter)
}

// Soon reports whether a client certificate is within its ClientNotice, and has not expired yet.
func Soon(cert *x509.Certificate, now time.Time) bool {
	left := cert.NotAfter.Sub(now)
	return left >= 0 && left < ClientNotice(cert.NotBefore, cert.NotAfter)
}

// Remedy returns how to renew a node's certificate, which has its name in status and the metrics.
func Remedy(certificate string) string {
	const replace = "replace the file, no restart is needed"
	switch certificate {
	case "server", "peer", "etcd":
		return replace + "; if `leasehold init` created the cluster, run `leasehold pki renew` and `leasehold config deliver`, or schedule the daily job that `leasehold pki renew --help` shows"
	case "client-ca", "peer-ca":
		return replace + "; if `leasehold init` created the cluster, rotate the CAs with `leasehold pki rotate`"
	}
	return replace
}
