package devtest

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// AgeCertificate reissues a certificate as one of a year with so many days left. pair and ca are paths without .crt and .key.
func AgeCertificate(t *testing.T, pair, ca string, daysLeft int) {
	t.Helper()
	own, err := tls.LoadX509KeyPair(pair+".crt", pair+".key")
	require.NoError(t, err)
	signer, err := tls.LoadX509KeyPair(ca+".crt", ca+".key")
	require.NoError(t, err)
	own.Leaf.NotBefore, own.Leaf.NotAfter = time.Now().AddDate(-1, 0, daysLeft), time.Now().AddDate(0, 0, daysLeft)
	der, err := x509.CreateCertificate(rand.Reader, own.Leaf, signer.Leaf, own.Leaf.PublicKey, signer.PrivateKey)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(pair+".crt", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o644))
}
