package setup

import (
	"crypto/x509"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestLocalProxyGetsTheNodesButNoCredentials(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, "init a b c")
	run(t, "kubeconfig --user u --lock u --local-proxy")
	assert.Contains(t, program.Messages(t, "init", "--join", "d", "--replace", "n1"), "update that client's proxy with u-proxy.tar")

	servers, _, _ := viewOf(t, "u")
	assert.Equal(t, map[string]string{"cluster": "127.0.0.1:7493", "node-2": "b:7443", "node-3": "c:7443", "node-4": "d:7443"}, servers)
	files, _ := unpack(t, "u-proxy.tar")
	assert.Contains(t, files["leasehold-proxy/kubeconfig"], "https://d:7443")
	assert.Contains(t, files["leasehold-proxy/kubeconfig"], "user: {}")
}

func TestLocalProxyListensOnLoopbackAtThePortOfTheHostsProxies(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, "init --no-package --name lb:6443 a b c")
	assert.Contains(t, program.Messages(t, "kubeconfig", "--user", "u", "--local-proxy"), "proxy --listen 127.0.0.1:6443 --kubeconfig u.kubeconfig")
	assert.NoFileExists(t, "u-proxy.tar")
}

func TestLocalProxyThatCannotWorkChangesNothing(t *testing.T) {
	for says, c := range map[string]struct{ setup, flags string }{
		"cannot be combined with --server":          {"init a", "--server https://a"},
		"where you ran `leasehold init`":            {"pki init", ""},
		"a node already uses the proxy's port 7493": {"init a:7493", ""},
		"to sign certificates for 127.0.0.1":        {"init a --ca-cert own.crt --ca-key own.key", "--ca-cert own.crt --ca-key own.key"},
	} {
		t.Chdir(t.TempDir())
		limitedAuthority(t, "own", func(c *x509.Certificate) { c.PermittedIPRanges = network("10.0.0.0/8") })
		run(t, c.setup)
		before := filesHere(t)
		_, err := program.Run(t, strings.Fields("kubeconfig --user u --local-proxy "+c.flags)...)
		assert.ErrorContains(t, err, says)
		assert.Equal(t, before, filesHere(t))
	}
}
