package admin

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestTheNamesOfAnUntrustedCertificateAreQuoted(t *testing.T) {
	leaf := &x509.Certificate{Subject: pkix.Name{CommonName: "n1; id"}, DNSNames: []string{"*.example.com"}}
	assert.Equal(t, "leasehold pki node --force --id 'n1; id' --name '*.example.com' --name '$(id)'", issueCommand(leaf, "$(id)"))
}
