package setup

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/certfile"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
)

// limitedAuthority writes an intermediate with its root as own.crt and own.key. limit changes the one that at names.
func limitedAuthority(t *testing.T, at string, limit func(*x509.Certificate)) (flags []string) {
	var chain []*x509.Certificate
	var signer *ecdsa.PrivateKey
	for _, name := range []string{"root", "own"} {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		require.NoError(t, err)
		template := ca.RootTemplate(name, time.Now().Add(1000*ca.Day))
		template.MaxPathLenZero = false
		if name == at {
			limit(&template)
		}
		parent := &template
		if signer == nil {
			signer = key
		} else {
			parent = chain[0]
		}
		der, err := ca.Sign(template, key.Public(), parent, signer, time.Now())
		require.NoError(t, err)
		cert, err := x509.ParseCertificate(der)
		require.NoError(t, err)
		chain, signer = append([]*x509.Certificate{cert}, chain...), key
	}
	der, err := x509.MarshalPKCS8PrivateKey(signer)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile("own.crt", ca.Encode(chain), 0o600))
	require.NoError(t, os.WriteFile("own.key", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), 0o600))
	return []string{"--ca-cert", "own.crt", "--ca-key", "own.key"}
}

func network(text string) []*net.IPNet {
	_, parsed, _ := net.ParseCIDR(text)
	return []*net.IPNet{parsed}
}

func onlyExampleOrg(c *x509.Certificate) { c.PermittedDNSDomains = []string{"example.org"} }

func TestLimitedAuthoritySignsOnlyWhatClientsAccept(t *testing.T) {
	for name, c := range map[string]struct {
		limit         func(*x509.Certificate)
		good, refused string
		want          []string
	}{
		"permitted names": {onlyExampleOrg, "a.example.org", "a.example.com", []string{"a.example.org", "127.0.0.1", "::1"}},
		"excluded names": {func(c *x509.Certificate) { c.ExcludedDNSDomains = []string{"localhost"} },
			"host1", "localhost", []string{"host1", "127.0.0.1", "::1"}},
		"permitted addresses": {func(c *x509.Certificate) { c.PermittedIPRanges = network("10.0.0.0/8") },
			"10.0.0.1", "127.0.0.1", []string{"localhost", "10.0.0.1"}},
		"excluded addresses": {func(c *x509.Certificate) { c.ExcludedIPRanges = network("::/0") },
			"10.0.0.1", "fd00::1", []string{"localhost", "127.0.0.1", "10.0.0.1"}},
	} {
		for _, at := range []string{"root", "own"} {
			t.Run(name+" of "+at, func(t *testing.T) {
				t.Chdir(t.TempDir())
				flags := limitedAuthority(t, at, c.limit)
				for _, command := range [][]string{{"init"}, {"pki", "node", "--id", "n2", "--name"}} {
					_, err := program.Run(t, append(append(command, c.refused), flags...)...)
					require.ErrorContains(t, err, `is not permitted to sign the name "`+c.refused+`"`)
					assert.Contains(t, program.Messages(t, append(append(command, c.good), flags...)...), "omitted names from the certificate, because the CA own.crt")
				}
				for _, id := range []string{"n1", "n2"} {
					cert, err := ca.ReadCertificate(filepath.Join("pki", id, "server.crt"))
					require.NoError(t, err)
					assert.Equal(t, c.want, certfile.Names(cert))
				}
			})
		}
	}
}

func TestAuthorityThatCannotVouchIsRefused(t *testing.T) {
	for want, limit := range map[string]func(*x509.Certificate){
		"is not permitted to sign for clients": func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth} },
		"is not permitted to sign for servers": func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth} },
		"too many intermediates":               func(c *x509.Certificate) { c.MaxPathLenZero = true },
		"expired":                              func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) },
	} {
		t.Chdir(t.TempDir())
		_, err := program.Run(t, append([]string{"init", "host1"}, limitedAuthority(t, "root", limit)...)...)
		require.ErrorContains(t, err, want)
		_, err = program.Run(t, "init", "host1", "--peer-ca-cert", "own.crt", "--peer-ca-key", "own.key")
		require.ErrorContains(t, err, want, "a peer needs both usages")
		assert.NoDirExists(t, "pki")
	}
}

func TestAuthorityNearItsEndNamesTheRemedy(t *testing.T) {
	for left, want := range map[time.Duration]string{-time.Minute: "use another CA", time.Hour: "use another CA", 50 * time.Hour: "specify at most 2"} {
		t.Chdir(t.TempDir())
		flags := limitedAuthority(t, "own", func(c *x509.Certificate) { c.NotAfter = time.Now().Add(left) })
		_, err := program.Run(t, append([]string{"init", "host1"}, flags...)...)
		assert.ErrorContains(t, err, want)
	}
}

func TestSecretsOfALimitedAuthorityAreMadeOnce(t *testing.T) {
	t.Chdir(t.TempDir())
	limitedAuthority(t, "own", func(c *x509.Certificate) { c.ExcludedDNSDomains = []string{"localhost"} })
	s := newSecretServer(t)
	s.writes(t)
	s.secrets["l-ca"].Data = map[string][]byte{"tls.crt": fileData(t, "own.crt"), "tls.key": fileData(t, "own.key")}
	s.writes(t)
	assert.NotContains(t, s.certificate(t, "l-server").DNSNames, "localhost")
	assert.Empty(t, s.writes(t))
}

func TestNewKeysAreInTheFormThatJavaReadsAndFormerOnesStay(t *testing.T) {
	t.Chdir(t.TempDir())
	_, key, err := ca.NewAuthority("any", 1, time.Now())
	require.NoError(t, err)
	_, err = ca.MakeAuthority(ca.KeyPairAt("dev"), "any", time.Now())
	require.NoError(t, err)
	for _, data := range [][]byte{key, fileData(t, "dev.key")} {
		block, _ := pem.Decode(data)
		assert.Equal(t, "EC PRIVATE KEY", block.Type)
		_, err = x509.ParseECPrivateKey(block.Bytes)
		assert.NoError(t, err)
	}
	limitedAuthority(t, "", nil) // own.key is in PKCS #8
	former := fileData(t, "own.key")
	_, err = ca.MakeAuthority(ca.KeyPairAt("own"), "any", time.Now())
	require.NoError(t, err)
	assert.Equal(t, former, fileData(t, "own.key"))
}

func fileData(t *testing.T, path string) []byte {
	t.Helper()
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	return data
}
