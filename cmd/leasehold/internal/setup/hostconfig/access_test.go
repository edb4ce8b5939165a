package hostconfig

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
)

func TestAnAccessSettingFromOneHostIsAdoptedForAllNodes(t *testing.T) {
	skip.Slow(t)
	s := newSite(t)
	s.edit("a", "serve.yaml", "tls-min-version: VersionTLS13")
	s.deliver(s.adopt("abc"))
	assert.Contains(t, s.read("c", "serve.yaml"), "tls-min-version: VersionTLS13")
	assert.NoDirExists(t, "pki/config/n1")
}

func TestAccessSettingsOfOneNodeAreDeliveredWithAWarning(t *testing.T) {
	skip.Slow(t)
	s := newSite(t)
	s.add("pki/config/n1/serve.yaml", "tls-min-version: VersionTLS13\nlog-level: debug")
	s.add("pki/config/n2/rights/team.yaml", binding("app"))
	s.add("pki/config/rights/all.yaml", binding("all"))
	warnings := program.Messages(t, "config", "bundle")
	assert.Contains(t, warnings, "warning: tls-min-version in pki/config/n1/serve.yaml applies only to n1")
	assert.Contains(t, warnings, "warning: pki/config/n2/rights/team.yaml applies only to n2")
	assert.NotRegexp(t, "log-level|all.yaml", warnings)
	s.install(".bundle", "a")
	assert.Contains(t, s.read("a", "serve.yaml"), "VersionTLS13")
}
