package status

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
)

func TestStatusWithAContextAsksEachNodeOfThatClusterOnce(t *testing.T) {
	file := filepath.Join(t.TempDir(), "kubeconfig")
	require.NoError(t, os.WriteFile(file, []byte(`
current-context: other
clusters: [{name: lb, cluster: {server: "https://lb"}}, {name: a, cluster: {server: "https://a"}}, {name: b, cluster: {server: "https://b"}},
  {name: x, cluster: {server: "https://x"}}]
users: [{name: u, user: {token: t}}, {name: v, user: {token: t}}]
contexts: [{name: cluster, context: {cluster: lb, user: u}}, {name: staging, context: {cluster: x, user: u}},
  {name: first, context: {cluster: a, user: u}},
  {name: node-2, context: {cluster: a, user: u}}, {name: node-10, context: {cluster: b, user: u}}, {name: other, context: {cluster: x, user: v}}]`), 0o600))
	config, err := kubeconfig.Load(file)
	require.NoError(t, err)
	for name, want := range map[string]string{"cluster": "node-2 node-10", "staging": "staging", "first": "node-2 node-10", "node-10": "node-2 node-10", "other": "other"} {
		contexts, err := nodeContexts(config, name)
		require.NoError(t, err)
		var names []string
		for _, c := range contexts {
			names = append(names, c.Name)
		}
		assert.Equal(t, want, strings.Join(names, " "), name)
	}
	_, err = program.Run(t, "status", "--kubeconfig", file, "--context", "typo")
	assert.ErrorContains(t, err, `"typo"`)
	_, err = program.Run(t, "status", "--data-dir", t.TempDir(), "--context", "other")
	assert.ErrorContains(t, err, "cannot be used with --data-dir")
}
