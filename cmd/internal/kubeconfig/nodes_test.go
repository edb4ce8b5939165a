package kubeconfig

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/client-go/util/cert"
)

func TestSameClusterLeavesOutTheNodesOfOtherClusters(t *testing.T) {
	dir := t.TempDir()
	_, ca := apiServer(t)
	write(t, filepath.Join(dir, "ours.crt"), "%s", ca)
	write(t, filepath.Join(dir, "copy.crt"), "%s\n", ca)
	theirs, _, err := cert.GenerateSelfSignedCertKey("foreign", nil, nil)
	require.NoError(t, err)
	write(t, filepath.Join(dir, "theirs.crt"), "%s", theirs)
	first := write(t, filepath.Join(dir, "first"), `
current-context: cluster
users: [{name: me, user: {token: a}}, {name: other, user: {token: b}}]
clusters:
- {name: one, cluster: {server: "https://one", certificate-authority: ours.crt}}
- {name: two, cluster: {server: "https://two/", certificate-authority: ours.crt}}
- {name: ten, cluster: {server: "https://ten", certificate-authority: copy.crt}}
- {name: spare, cluster: {server: "https://spare", certificate-authority: ours.crt}}
- {name: foreign, cluster: {server: "https://foreign", certificate-authority: theirs.crt}}
- {name: gateway, cluster: {server: "https://one/clusters/b", certificate-authority: ours.crt}}
- {name: broken, cluster: {server: "https://broken", certificate-authority: missing.crt}}
contexts:
- {name: cluster, context: {cluster: one, user: me, namespace: jobs}}
- {name: node-1, context: {cluster: one, user: me}}
- {name: node-2, context: {cluster: two, user: me}}
- {name: node-10, context: {cluster: ten, user: me}}
- {name: node-other-user, context: {cluster: spare, user: other}}
- {name: node-other-authority, context: {cluster: foreign, user: me}}
- {name: node-other-path, context: {cluster: gateway, user: me}}
- {name: node-broken, context: {cluster: broken, user: me}}
- {name: no-node, context: {cluster: spare, user: me}}
- {name: production, context: {cluster: foreign, user: other}}
`)
	second := write(t, filepath.Join(dir, "second"), `contexts: [{name: node-other-file, context: {cluster: spare, user: me}}]`)
	t.Setenv("KUBECONFIG", first+string(os.PathListSeparator)+second)
	config, err := Load("")
	require.NoError(t, err)

	for name, want := range map[string][]string{
		"":           {"cluster", "node-2", "node-10"},
		"node-2":     {"node-2", "node-1", "node-10"},
		"production": {"production"},
	} {
		contexts, err := config.SameCluster(name)
		require.NoError(t, err)
		var got []string
		for _, context := range contexts {
			got = append(got, context.Name)
		}
		assert.Equal(t, want, got)
	}
	current, err := config.Context("")
	require.NoError(t, err)
	assert.Equal(t, "jobs", current.Namespace)
}

func TestAContextGetsNoNodesThatMayBelongToAnother(t *testing.T) {
	for rival, want := range map[string]int{"": 2, ", {name: cluster, context: {cluster: lb, user: me}}": 1} {
		config, err := Load(write(t, filepath.Join(t.TempDir(), "file"), `
users: [{name: me, user: {token: a}}]
clusters: [{name: lb, cluster: {server: "https://lb"}}, {name: a, cluster: {server: "https://a"}}, {name: x, cluster: {server: "https://x"}}]
contexts: [{name: node-1, context: {cluster: a, user: me}}, {name: staging, context: {cluster: x, user: me}}%s]`, rival))
		require.NoError(t, err)
		contexts, err := config.SameCluster("staging")
		require.NoError(t, err)
		assert.Len(t, contexts, want, rival)
	}
}
