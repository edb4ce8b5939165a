package conformance

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/devtest"
	"github.com/leasehold/leasehold/httpapi/conformance"
)

const nodes = 3

func TestMain(m *testing.M) { devtest.Main(m) }

// startCluster runs leasehold dev with these flags for its nodes until the end of the test.
func startCluster(t *testing.T, serveFlags ...string) conformance.Server {
	t.Helper()
	binary, err := devtest.Server()
	require.NoError(t, err)
	dir, port := t.TempDir(), devtest.Ports(t)
	devtest.StartDev(t, exec.Command(binary), dir, port, append([]string{"--"}, serveFlags...)...)
	server := conformance.Server{
		Token:     read(t, dir, "admin.token"),
		UserToken: read(t, dir, "user.token"),
		TLS:       &tls.Config{RootCAs: x509.NewCertPool()},
	}
	require.True(t, server.TLS.RootCAs.AppendCertsFromPEM([]byte(read(t, dir, "ca.crt"))))
	for node := range nodes {
		server.URLs = append(server.URLs, fmt.Sprintf("https://127.0.0.1:%d", port+node))
	}
	return server
}

func read(t *testing.T, dir, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, name))
	require.NoError(t, err)
	return strings.TrimSpace(string(text))
}
