package e2e

import (
	"crypto/sha256"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	authenticationv1 "k8s.io/api/authentication/v1"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

func TestARetiredHostExitsAndCannotJoinAgainWithAnEmptyDisk(t *testing.T) {
	t.Parallel()
	c := newCluster(t, t.TempDir(), devtest.Ports(t))
	list := t.TempDir() + "/revoked"
	require.NoError(t, os.WriteFile(list, []byte("# none\n"), 0o600))
	c.start("--revocation-file", list, "--audit-log-path", "-")
	c.hold(1)
	id := nodeName(4)
	c.ours("pki", "node", "--dir", c.dir, "--id", id, "--name", "127.0.0.1")
	boot := func() *devtest.Process {
		return devtest.Start(t, exec.Command(leasehold, "serve", "--id", id, "--data-dir", c.path(id, "data"), "--client-ca-file", c.path("ca.crt"),
			"--listen", devtest.Loopback(c.port+3), "--tls-cert-file", c.path(id, "server.crt"), "--tls-private-key-file", c.path(id, "server.key"),
			"--peer-listen", devtest.Loopback(c.port+103), "--peer-cert-file", c.path(id, "peer.crt"), "--peer-key-file", c.path(id, "peer.key"),
			"--peer-ca-file", c.path("peer-ca.crt"), "--join", devtest.Loopback(c.port+100)))
	}
	awaitLog := func(log func() string, text string) {
		t.Helper()
		require.Eventually(t, func() bool { return strings.Contains(log(), text) }, patience, 20*time.Millisecond, text)
	}
	asked := func() string { return c.file(nodeName(1), "log") }
	host := boot()
	c.awaitReady(4)
	require.NoError(t, os.WriteFile(list, []byte("node "+id+"\n"), 0o600))
	for k := 1; k <= 3; k++ {
		c.signal(k, syscall.SIGHUP)
	}
	awaitLog(asked, "certificate is revoked")
	require.NoError(t, host.Command.Process.Kill())
	require.Error(t, host.Wait(t))
	c.ours("cluster", "remove", id, "--kubeconfig", c.path("kubeconfig"))

	host = boot()
	require.NoError(t, host.Wait(t))
	assert.Contains(t, host.Output(), "this node was removed from the cluster and is exiting")

	require.NoError(t, os.RemoveAll(c.path(id, "data")))
	awaitLog(boot().Output, "node-1 says: certificate is revoked")
	awaitLog(asked, "rejected a join")
	awaitLog(asked, `"message":"certificate is revoked`)
	assert.Equal(t, voters(1, 2, 3), c.members())

	certificate, _ := pem.Decode([]byte(c.file(id, "peer.crt")))
	codes := map[int32]bool{}
	for line := range strings.Lines(asked()) {
		var event struct {
			Verb, RequestURI string
			SourceIPs        []string
			User             authenticationv1.UserInfo
			ResponseStatus   struct{ Code int32 }
		}
		if json.Unmarshal([]byte(line), &event) != nil || event.Verb != "join" {
			continue
		}
		codes[event.ResponseStatus.Code] = true
		assert.Equal(t, "/leasehold/v1/members/"+id, event.RequestURI)
		assert.Equal(t, id, event.User.Username)
		assert.Equal(t, []string{"127.0.0.1"}, event.SourceIPs)
		assert.Contains(t, event.User.Extra["authentication.kubernetes.io/credential-id"], fmt.Sprintf("X509SHA256=%x", sha256.Sum256(certificate.Bytes)))
	}
	assert.Equal(t, map[int32]bool{http.StatusOK: true, http.StatusUnauthorized: true}, codes)
}
