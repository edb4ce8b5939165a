package status

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
)

func TestTheStatusTellsWhatIsWrongWithACertificate(t *testing.T) {
	dir := t.TempDir()
	program.MustRun(t, "pki", "init", "--dir", dir)
	program.MustRun(t, "pki", "init", "--dir", dir+"/other")
	issuer, err := ca.OpenAuthority(ca.KeyPairAt(dir + "/ca"))
	require.NoError(t, err)
	year := 365 * 24 * time.Hour
	for _, c := range []struct {
		names  []string
		made   time.Time
		asOf   string // directory of the authority in the kubeconfig
		expect []string
	}{
		{[]string{"host1", "lb.example.com"}, time.Now(), dir, []string{"it is valid for host1, lb.example.com, not for 127.0.0.1", "leasehold pki node --force --id n1 --name host1 --name lb.example.com`"}},
		{nil, time.Now(), dir + "/other", []string{`signed by "leasehold-ca"`, "leasehold kubeconfig --force"}},
		{nil, time.Now().Add(-2 * year), dir, []string{"it expired at", "leasehold pki node --force --id n1`"}},
	} {
		template := x509.Certificate{Subject: pkix.Name{CommonName: "n1"}, DNSNames: []string{"localhost"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
			ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}
		if c.names != nil {
			template = x509.Certificate{Subject: pkix.Name{CommonName: "n1"}, DNSNames: c.names, ExtKeyUsage: template.ExtKeyUsage}
		}
		cert, key, err := issuer.Issue(template, 365, c.made)
		require.NoError(t, err)
		pair, err := tls.X509KeyPair(cert, key)
		require.NoError(t, err)
		server := httptest.NewUnstartedServer(http.NotFoundHandler())
		server.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
		server.StartTLS()
		defer server.Close()
		file := filepath.Join(t.TempDir(), "kubeconfig")
		program.MustRun(t, "kubeconfig", "--dir", c.asOf, "--user", "a", "--out", file, "--server", server.URL)

		out, err := program.Run(t, "status", "--kubeconfig", file)
		require.Error(t, err)
		assert.True(t, strings.HasPrefix(out, "NOT TRUSTED: "), out)
		for _, says := range c.expect {
			assert.Contains(t, out, says)
		}
	}
}

func TestAKubeconfigOfAnotherServerIsTold(t *testing.T) {
	dir := t.TempDir()
	program.MustRun(t, "pki", "init", "--dir", dir)
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	file := filepath.Join(dir, "kubeconfig")
	require.NoError(t, os.WriteFile(file, []byte(`{current-context: a, contexts: [{name: a, context: {cluster: c, user: u}}], users: [{name: u, user: {token: x}}],
		clusters: [{name: c, cluster: {insecure-skip-tls-verify: true, server: "`+server.URL+`"}}]}`), 0o600))
	out, err := program.Run(t, "status", "--kubeconfig", file)
	require.Error(t, err)
	assert.Contains(t, out, "NOT LEASEHOLD: ")
}
