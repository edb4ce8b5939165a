package hostconfig

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestProxyFlagsThatSystemdWouldIgnoreCauseAWarning(t *testing.T) {
	const warning = "warning: pki/config/proxy.env does not set PROXY_FLAGS"
	s := newConnectedSite(t)
	s.add("pki/config/proxy.env", `export PROXY_FLAGS="--log-level debug"`)
	assert.Contains(t, program.Messages(t, "config", "bundle"), warning)
	assert.Contains(t, program.Messages(t, "config", "deliver"), warning)
	s.add("pki/config/proxy.env", `PROXY_FLAGS="--log-level debug"`)
	assert.NotContains(t, program.Messages(t, "config", "deliver"), warning)
}
