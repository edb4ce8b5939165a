package bench

import (
	"crypto/tls"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/leasehold/kubeconfig"
)

func TestTargetOfTakesTheNodesOrElseTheCurrentContext(t *testing.T) {
	trust := &tls.Config{ServerName: "cluster"}
	file := kubeconfig.File{Current: "proxy", Contexts: []kubeconfig.Context{
		{Name: "proxy", URL: "https://proxy"}, {Name: "node-1", URL: "https://one", Token: "secret", TLS: trust}, {Name: "node-2", URL: "https://two"},
	}}
	target, err := TargetOf(file)
	require.NoError(t, err)
	assert.Equal(t, Target{URLs: []string{"https://one", "https://two"}, Token: "secret", TLS: trust}, target)

	file.Contexts = file.Contexts[:1]
	target, err = TargetOf(file)
	require.NoError(t, err)
	assert.Equal(t, []string{"https://proxy"}, target.URLs)
}
