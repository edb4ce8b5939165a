package conformance

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
	"github.com/leasehold/leasehold/httpapi/conformance"
)

const nodes = 3

func TestMain(m *testing.M) { devtest.Main(m) }

// startCluster runs leasehold dev with these flags for its nodes until the end of the test. A write that takes 2.5 s gets a 504, which
// fails its case. So the nodes start no election when the machine is busy, and do not wait for a busy disk.
func startCluster(t *testing.T, serveFlags ...string) conformance.Server {
	t.Helper()
	binary, err := devtest.Server()
	require.NoError(t, err)
	dir, port := dirInMemory(t), devtest.Ports(t)
	devtest.StartDev(t, exec.Command(binary), dir, port, append([]string{"--", "--election-timeout", "3s"}, serveFlags...)...)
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

// dirInMemory returns a temporary directory, in /dev/shm if 1 GiB is free there.
func dirInMemory(t *testing.T) string {
	t.Helper()
	var memory syscall.Statfs_t
	if syscall.Statfs("/dev/shm", &memory) != nil || uint64(memory.Bavail)*uint64(memory.Bsize) < 1<<30 {
		return t.TempDir()
	}
	dir, err := os.MkdirTemp("/dev/shm", "conformance")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	return dir
}

func read(t *testing.T, dir, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, name))
	require.NoError(t, err)
	return strings.TrimSpace(string(text))
}
