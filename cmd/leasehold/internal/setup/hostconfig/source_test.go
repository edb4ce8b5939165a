package hostconfig

import (
	"testing"
)

func TestFilesThatNoNodeWouldUseAsMeantAreRejected(t *testing.T) {
	s := newSite(t)
	s.add("pki/config/rights/team.yaml", binding("app"))
	s.sh("cp -a pki saved")
	for _, c := range []struct{ file, text, message string }{
		{"proxy.env", `export PROXY_FLAGS="--log-level debug"`, "does not set PROXY_FLAGS"},
		{"right/team.yaml", binding("app"), "no node would use the RBAC file"},
		{"n9/serve.yaml", "anonymous-auth: false", "settings belong in"},
		{"n1/rights/team.yaml", binding("app"), "n1 would not get the changes of access"},
		{"serve.yaml", "audit-log-path: s3://bucket/audit", "must be a local path"},
		{"serve.yaml", "audit-log-path: false", "must be a local path"},
	} {
		s.add("pki/config/"+c.file, c.text)
		s.refuses("config bundle", c.message)
		s.sh("rm -r pki; cp -a saved pki")
	}
}
