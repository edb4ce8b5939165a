package chart

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

type certificateSpec struct {
	SecretName, CommonName string
	IssuerRef              struct{ Name string }
	Subject                struct{ Organizations []string }
	IsCA                   bool
	DNSNames, Usages       []string
	IPAddresses            []net.IP
}

type issuer struct {
	Metadata struct{ Name string }
	Spec     struct {
		SelfSigned *struct{}
		CA         struct{ SecretName string }
	}
}

// issueCertificates stands in for cert-manager: it writes the missing or empty Secret of each Certificate.
func (c *cluster) issueCertificates(t *testing.T) {
	issuers := map[string]issuer{}
	for _, one := range ofKind[issuer](t, c.objects, "Issuer") {
		issuers[one.Metadata.Name] = one
	}
	for _, certificate := range ofKind[struct{ Spec certificateSpec }](t, c.objects, "Certificate") {
		if len(c.api.secretIn(namespace, certificate.Spec.SecretName)["tls.crt"]) > 0 {
			continue
		}
		var authority files
		if by := issuers[certificate.Spec.IssuerRef.Name].Spec; by.SelfSigned == nil {
			authority = c.api.secret(t, by.CA.SecretName)
		}
		c.api.put(certificate.Spec.SecretName, issue(t, certificate.Spec, authority))
	}
}

// issue returns the data of a Secret in cert-manager's formats. Without an authority the certificate is self-signed.
func issue(t *testing.T, spec certificateSpec, authority files) files {
	template := &x509.Certificate{
		Subject:  pkix.Name{CommonName: spec.CommonName, Organization: spec.Subject.Organizations},
		DNSNames: spec.DNSNames, IPAddresses: spec.IPAddresses, IsCA: spec.IsCA, BasicConstraintsValid: true,
		NotBefore: time.Now(), NotAfter: time.Now().AddDate(1, 0, 0),
	}
	extended := map[string][]x509.ExtKeyUsage{"server auth": {x509.ExtKeyUsageServerAuth}, "client auth": {x509.ExtKeyUsageClientAuth}}
	for _, usage := range spec.Usages {
		template.ExtKeyUsage = append(template.ExtKeyUsage, extended[usage]...)
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	by := tls.Certificate{Leaf: template, PrivateKey: key}
	if authority != nil {
		by = pairIn(t, authority)
	}
	certDER, err := x509.CreateCertificate(rand.Reader, template, by.Leaf, key.Public(), by.PrivateKey)
	require.NoError(t, err)
	keyDER, err := x509.MarshalECPrivateKey(key)
	require.NoError(t, err)
	secret := files{
		"tls.crt": pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certDER}),
		"tls.key": pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: keyDER}),
	}
	if authority == nil {
		authority = secret
	}
	secret["ca.crt"] = authority["tls.crt"]
	return secret
}

func pairIn(t *testing.T, secret files) tls.Certificate {
	pair, err := tls.X509KeyPair(secret["tls.crt"], secret["tls.key"])
	require.NoError(t, err)
	return pair
}
