package certfile

import (
	"crypto/x509"
	"slices"
)

// Names returns the names and addresses that a certificate is for, to be printed.
func Names(leaf *x509.Certificate) []string {
	if names := AltNames(leaf); len(names) > 0 {
		return names
	}
	return []string{"no name at all"}
}

// AltNames returns the DNS names and IP addresses of a certificate.
func AltNames(leaf *x509.Certificate) []string {
	names := slices.Clone(leaf.DNSNames)
	for _, ip := range leaf.IPAddresses {
		names = append(names, ip.String())
	}
	return names
}
