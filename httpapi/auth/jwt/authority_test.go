package jwt_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"gopkg.in/go-jose/go-jose.v2"

	"github.com/leasehold/leasehold/httpapi/auth/jwt"
)

// anotherAuthority returns the certificate of a new authority, which has signed no server's certificate.
func anotherAuthority(t *testing.T) string {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	require.NoError(t, err)
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

func TestEveryAuthorityOfAnIssuerCounts(t *testing.T) {
	h := openHouse(t)
	h.newKey(t, "one", jose.ES256)
	joined := anotherAuthority(t) + anotherAuthority(t) + h.authority()
	s := issuers(t, configuration(h.URL, joined), nil)
	require.Eventually(t, func() bool { return s.Health()[h.URL] == nil }, patience, 10*time.Millisecond)

	cutOff := anotherAuthority(t) + h.authority()[:200]
	parsed, err := jwt.Parse([]byte(configuration(h.URL, cutOff)), nil)
	if err == nil {
		_, err = jwt.New(parsed, nil)
	}
	assert.ErrorContains(t, err, "certificateAuthority")
}
