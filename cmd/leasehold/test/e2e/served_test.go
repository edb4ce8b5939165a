package e2e

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

// hold starts a holder that checks the verdict of status. It uses node k as the administrator.
func (c *cluster) hold(k int) *devtest.Holder {
	c.t.Helper()
	return c.holdAs(c.path("kubeconfig"), k)
}

func (c *cluster) holdAs(kubeconfig string, k int) *devtest.Holder {
	c.t.Helper()
	return devtest.StartHolder(c.t, devtest.HolderConfig{Kubeconfig: kubeconfig, Server: c.url(k), Status: func(ctx context.Context) string {
		out, _ := exec.CommandContext(ctx, leasehold, "status", "--kubeconfig", c.path("kubeconfig")).CombinedOutput()
		return string(out)
	}})
}

// kubeconfigOf writes a kubeconfig with the credentials of another user.
func (c *cluster) kubeconfigOf(user clientcmdapi.AuthInfo) string {
	config, err := clientcmd.LoadFromFile(c.path("kubeconfig"))
	require.NoError(c.t, err)
	config.AuthInfos[config.Contexts[config.CurrentContext].AuthInfo] = &user
	file := filepath.Join(c.t.TempDir(), "kubeconfig")
	require.NoError(c.t, clientcmd.WriteToFile(*config, file))
	return file
}

const holdersRole = `
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: holders},
  rules: [{apiGroups: [coordination.k8s.io], resources: [leases], verbs: [%s]}]}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: holders},
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: holders},
  subjects: [{apiGroup: rbac.authorization.k8s.io, kind: Group, name: "system:authenticated"}]}
`

func TestStatusWarnsWhileAHolderIsRejected(t *testing.T) {
	t.Parallel()
	c := newCluster(t, t.TempDir(), devtest.Ports(t))
	c.size = 1
	roles, revoked, tokens := filepath.Join(t.TempDir(), "roles.yaml"), filepath.Join(t.TempDir(), "revoked"), c.path("tokens.csv")
	granted := fmt.Sprintf(holdersRole, "get, create, update")
	require.NoError(t, os.WriteFile(roles, []byte(granted), 0o600))
	require.NoError(t, os.WriteFile(revoked, []byte("# none\n"), 0o600))
	c.start("--rbac-path", roles, "--revocation-file", revoked)
	replace := func(file, text string) {
		require.NoError(t, os.WriteFile(file+".new", []byte(text), 0o600))
		require.NoError(t, os.Rename(file+".new", file))
		c.signal(1, syscall.SIGHUP)
	}
	assertHealthy := func(when string) {
		assert.Regexp(t, "^healthy:", c.ours("status", "--kubeconfig", c.path("kubeconfig")), when)
	}
	c.ours("pki", "user", "--dir", c.dir, "--user", "alice")
	alice := c.kubeconfigOf(clientcmdapi.AuthInfo{
		ClientCertificateData: []byte(c.file("users", "alice.crt")), ClientKeyData: []byte(c.file("users", "alice.key")),
	})
	plain := c.kubeconfigOf(clientcmdapi.AuthInfo{Token: c.file("user.token")})

	for _, fault := range []struct {
		name, kubeconfig, file, text, user string
		code                               int
	}{
		{"a role without update", plain, roles, fmt.Sprintf(holdersRole, "get, create"), "plain-user", 403},
		{"no role", alice, roles, "# none\n", "alice", 403},
		{"a revoked certificate", alice, revoked, "user alice\n", "alice", 401},
		{"a removed token", plain, tokens, c.file("admin.token") + ",admin,admin,system:masters\n", "plain-user", 401},
	} {
		holder := c.holdAs(fault.kubeconfig, 1)
		before, err := os.ReadFile(fault.file)
		require.NoError(t, err)
		replace(fault.file, fault.text)
		out := holder.AwaitComparison()
		assert.Regexp(t, `^SERVING: .*warning: requests of user "`+fault.user+`" are being rejected`, out, fault.name)
		assert.Contains(t, out, fmt.Sprintf(`user "%s" gets %d for Lease "default/%s" on node-1`, fault.user, fault.code, devtest.HolderLease), fault.name)
		c.ours("status", "--kubeconfig", c.path("kubeconfig"), "--wait", "1m") // a warning does not change the exit status
		replace(fault.file, string(before))
		holder.AwaitRenewal()
		holder.Stop()
		assertHealthy("after " + fault.name)
	}
	assert.Contains(t, c.file(nodeName(1), "log"), `rejecting a known client: user="alice" lease="default/`+devtest.HolderLease)

	// The role allows neither watch nor list.
	c.ours("lock", "job", "--kubeconfig", alice, "--", "true")
	for _, token := range []string{"", "unknown", c.file("user.token")} {
		config := rest.AnonymousClientConfig(c.config(t, nodeName(1)))
		config.BearerToken, config.Proxy, config.Timeout = token, http.ProxyURL(nil), time.Minute // Proxy: for a connection of its own
		leases := clientset(t, config).CoordinationV1().Leases("default")
		for range 4 {
			_, err := leases.Watch(t.Context(), metav1.ListOptions{})
			require.True(t, apierrors.IsUnauthorized(err) || apierrors.IsForbidden(err), "%v", err)
			_, _ = leases.Get(t.Context(), "job", metav1.GetOptions{})
		}
	}
	assertHealthy("after strangers and forbidden watches")
}
