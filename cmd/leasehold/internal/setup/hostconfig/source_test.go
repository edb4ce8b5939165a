package hostconfig

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
)

const issuers = "{apiVersion: apiserver.config.k8s.io/v1, kind: AuthenticationConfiguration, jwt: []}"

func TestFilesThatNoNodeWouldUseAsMeantAreRejected(t *testing.T) {
	s := newSite(t)
	s.add("pki/config/rights/team.yaml", binding("app"))
	s.add("pki/config/tokens.csv", token)
	s.add("pki/config/authentication.yaml", issuers)
	s.sh("cp -a pki saved")
	for _, c := range []struct{ file, text, message string }{
		{"proxy.env", `export PROXY_FLAGS="--log-level debug"`, "does not set PROXY_FLAGS"},
		{"right/team.yaml", binding("app"), "RBAC files belong in"},
		{"rights/team.ymal", binding("app"), "RBAC files belong in"},
		{"rights/team.yaml.txt", binding("app"), "RBAC files belong in"},
		{"server.yaml", "anonymous-auth: false", "settings belong in"},
		{"token.csv", token, "the nodes read token-auth-file: /etc/leasehold/tokens.csv"},
		{"tokens.csv.txt", token, "the nodes read token-auth-file"},
		{"authentication.yml", issuers, "the nodes read authentication-config"},
		{"n9/serve.yaml", "anonymous-auth: false", "settings belong in"},
		{"n1/rights/team.yaml", binding("app"), "n1 would not get the changes of access"},
		{"serve.yaml", "audit-log-path: s3://bucket/audit", "must be a local path"},
		{"serve.yaml", "audit-log-path: false", "must be a local path"},
	} {
		s.add("pki/config/"+c.file, c.text)
		s.refuses("config bundle", c.message)
		s.sh("rm -r pki; cp -a saved pki")
	}
	s.sh("mv pki/config/tokens.csv pki/config/robots.csv")
	s.refuses("config bundle", "rename it to pki/config/tokens.csv")
}

func TestUnusedFilesThatCannotWithdrawAccessAreOnlyNamed(t *testing.T) {
	s := newSite(t)
	s.add("pki/config/tokens.csv", token)
	files := map[string]string{
		"tokens.csv.2":         token,
		"tokens.bak":           token,
		"tokens.example.csv":   token,
		"make-token.sh":        "openssl rand -hex 32",
		"serve.yaml.orig":      "anonymous-auth: false",
		"rights/team.yaml.off": binding("app"),
		"README.md":            binding("app"),
		"notes.txt":            "ask the platform team",
		"authentication.yaml":  issuers,
	}
	s.add("pki/config/serve.yaml", `authentication-config: ""`)
	for name, text := range files {
		s.add("pki/config/"+name, text)
	}
	messages := program.Messages(t, "config", "bundle")
	for name := range files {
		assert.Contains(t, messages, "no setting uses pki/config/"+name)
	}
}

func TestMisnamedFileFailsTheDeliveryButDelaysNoRevocation(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t)
	s.run("kubeconfig --user alice")
	s.add("pki/config/rights/team.yaml", binding("app"))
	s.add("pki/config/server.yaml", "anonymous-auth: false")
	s.run("pki revoke --user alice")
	assert.Contains(t, s.delivery(1), "no node would use pki/config/server.yaml")
	assert.True(t, s.revokes("a", "alice"))
	assert.NoFileExists(t, "a/etc/leasehold/rights/team.yaml")
}
