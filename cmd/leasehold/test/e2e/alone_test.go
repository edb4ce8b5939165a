package e2e

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

// alone is a cluster of one node that runs without dev, so that a test controls the environment of its process.
type alone struct {
	*cluster
	process *exec.Cmd
	log     io.ReadCloser
}

// serveAlone starts a node and returns once it serves. The shell runs the commands in before first, such as one that sets limits.
func serveAlone(t *testing.T, before string, flags ...string) *alone {
	t.Helper()
	c := newCluster(t, t.TempDir(), devtest.Ports(t))
	c.ours("pki", "init", "--dir", c.dir)
	c.ours("pki", "node", "--dir", c.dir, "--id", "n1", "--name", "127.0.0.1")
	require.NoError(t, os.WriteFile(c.path("admin.token"), []byte("secret"), 0o600))
	require.NoError(t, os.WriteFile(c.path("tokens.csv"), []byte("secret,admin,1,system:masters\n"), 0o600))
	local := func(offset int) string { return devtest.Loopback(c.port + offset) }
	own := func(name string) string { return c.path("n1", name) }
	process := exec.Command("sh", append([]string{"-c", before + `exec "$0" "$@"`, leasehold, "serve", "--id", "n1", "--identity", "n1", "--data-dir", own("data"),
		"--listen", local(0), "--tls-cert-file", own("server.crt"), "--tls-private-key-file", own("server.key"), "--client-ca-file", c.path("ca.crt"), "--token-auth-file", c.path("tokens.csv"),
		"--peer-listen", local(100), "--peer-cert-file", own("peer.crt"), "--peer-key-file", own("peer.key"), "--peer-ca-file", c.path("peer-ca.crt"),
		"--initial-cluster", "n1=" + local(100)}, flags...)...)
	log, err := process.StderrPipe()
	require.NoError(t, err)
	require.NoError(t, process.Start())
	t.Cleanup(func() { _ = process.Process.Kill() }) // fails when it has ended
	lines := bufio.NewScanner(log)
	for lines.Scan() {
		t.Log(lines.Text())
		if strings.Contains(lines.Text(), "serving: ") {
			return &alone{c, process, log}
		}
	}
	require.FailNow(t, "the node does not serve")
	return nil
}

// end asks the node to stop, and returns how it ended.
func (a *alone) end() error {
	a.t.Helper()
	require.NoError(a.t, a.process.Process.Signal(syscall.SIGTERM))
	defer time.AfterFunc(patience, func() { _ = a.process.Process.Kill() }).Stop()
	return a.process.Wait()
}

// In `leasehold serve 2>&1 | tee log`, Ctrl-C also ends tee, which reads the node's log.
func TestANodeOutlivesWhoReadsItsLog(t *testing.T) {
	t.Parallel()
	node := serveAlone(t, "")
	require.NoError(t, node.log.Close())
	require.NoError(t, node.end())
}

// A client needs no credentials to open connections. A node without free file descriptors cannot write a snapshot.
func TestConnectionsLeaveANodeTheFilesThatItNeeds(t *testing.T) {
	t.Parallel()
	node := serveAlone(t, "ulimit -n 200; ", "--snapshot-bytes", "65536")
	go func() { _, _ = io.Copy(io.Discard, node.log) }()
	client := node.client()
	write := func(i int) {
		code, answer, err := node.ask(client, 1, http.MethodPost, leasesPath, fmt.Sprintf(`{"metadata":{"name":"x%d","annotations":{"a":%q}}}`, i, strings.Repeat("x", 10_000)))
		require.NoError(t, err)
		require.Equal(t, http.StatusCreated, code, answer)
	}
	require.Eventually(t, func() bool {
		code, _, _ := node.ask(client, 1, http.MethodGet, "/readyz", "")
		return code == http.StatusOK
	}, patience, 50*time.Millisecond)
	write(0)
	for range 400 {
		conn, err := net.Dial("tcp", devtest.Loopback(node.port))
		require.NoError(t, err)
		defer conn.Close()
	}
	deadline := time.Now().Add(patience)
	for i := 1; ; i++ {
		write(i)
		snapshots, err := filepath.Glob(node.path("n1", "data", "snapshots", "*[0-9]"))
		require.NoError(t, err)
		if len(snapshots) > 0 {
			break
		}
		require.True(t, time.Now().Before(deadline), "no snapshot was taken")
	}
}

func TestConnectionsLeaveTheBalancerTheFilesThatItNeeds(t *testing.T) {
	t.Parallel()
	node := serveAlone(t, "")
	go func() { _, _ = io.Copy(io.Discard, node.log) }()
	at := devtest.Loopback(node.port + 50)
	balancer := exec.Command("sh", "-c", `ulimit -n 100; exec "$0" "$@"`, leasehold, "proxy", "--listen", at, "--ca-file", node.path("ca.crt"), "--backends", fmt.Sprintf("127.0.0.1:%d", node.port))
	require.NoError(t, balancer.Start())
	t.Cleanup(func() { _ = balancer.Process.Kill(); _ = balancer.Wait() })

	var held *tls.Conn
	require.Eventually(t, func() bool {
		conn, err := tls.Dial("tcp", at, &tls.Config{InsecureSkipVerify: true})
		held = conn
		return err == nil
	}, patience, 50*time.Millisecond)
	defer held.Close()
	answered := func(conn net.Conn) error {
		if _, err := io.WriteString(conn, "GET /livez HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
			return err
		}
		_, err := conn.Read(make([]byte, 4096))
		return err
	}
	require.NoError(t, answered(held))
	var silent []net.Conn
	for range 150 {
		conn, err := net.Dial("tcp", at)
		require.NoError(t, err)
		silent = append(silent, conn)
	}
	for _, conn := range silent {
		conn.Close()
	}
	require.Eventually(t, func() bool { // a full balancer closes it until the silent ones have gone
		last, err := tls.Dial("tcp", at, &tls.Config{InsecureSkipVerify: true})
		if err == nil {
			last.Close()
		}
		return err == nil
	}, patience, 50*time.Millisecond)
	require.NoError(t, answered(held), "it was cut")
}
