package kubeconfig

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/certfile"
)

// pipe returns a path as a shell's process substitution does.
func pipe(t *testing.T, content string) string {
	read, write, err := os.Pipe()
	require.NoError(t, err)
	t.Cleanup(func() { read.Close() })
	_, err = write.WriteString(content)
	require.NoError(t, err)
	require.NoError(t, write.Close())
	return fmt.Sprint("/dev/fd/", read.Fd())
}

const oneContext = `{current-context: c, contexts: [{name: c, context: {cluster: c, user: u}}],
  clusters: [{name: c, cluster: {server: %q, %s}}], users: [{name: u, user: {%s}}]}`

func TestFilesWithoutEndAreRefused(t *testing.T) {
	dir := t.TempDir()
	_, err := Load("/dev/zero")
	assert.ErrorContains(t, err, "/dev/zero: larger than")
	huge := write(t, filepath.Join(dir, "huge"), "")
	require.NoError(t, os.Truncate(huge, 4<<30))
	t.Setenv("KUBECONFIG", huge)
	_, err = Load("")
	assert.ErrorContains(t, err, "huge: larger than")
	_, err = Load(write(t, filepath.Join(dir, "aliases"), "x: &s %s\nz: [%s]", strings.Repeat("x", 100_000), strings.Repeat("*s,", 100)))
	assert.ErrorContains(t, err, "expanding its YAML aliases")
	_, err = Load(write(t, filepath.Join(dir, "numbers"), "x: [%s]", strings.Repeat("1,", 1<<20)))
	assert.ErrorContains(t, err, "too many YAML values")
	for _, named := range [][2]string{
		{"certificate-authority: huge", ""}, {"", "tokenFile: /dev/zero"},
		{"", "client-certificate: /dev/zero, client-key: config"}, {"", "client-certificate: config, client-key: huge"},
	} {
		config, err := Load(write(t, filepath.Join(dir, "config"), "---\n"+oneContext, "https://127.0.0.1:1", named[0], named[1]))
		require.NoError(t, err)
		_, err = config.Context("")
		assert.ErrorContains(t, err, "larger than", named)
	}
}

func TestNoPartOfAKubeconfigIsDropped(t *testing.T) {
	for text, want := range map[string]string{
		"current-context: a\ncurrent-context: b": `line 2: duplicate key "current-context"`,
		"current-context: a\n---\nusers: []":     "line 3: found a second document",
		"  current-context: a\nusers: []":        "did not find expected <document start>",
	} {
		_, err := Decode([]byte(text))
		assert.ErrorContains(t, err, want, text)
	}
	config, err := Decode([]byte("# no clusters yet\n"))
	require.NoError(t, err)
	assert.Empty(t, config.Clusters)
}

func TestALargeTrustStoreIsRead(t *testing.T) {
	url, ca := apiServer(t)
	dir := t.TempDir()
	store := write(t, filepath.Join(dir, "store"), "%s", strings.Repeat(string(ca), 2<<20/len(ca)))
	config, err := Load(write(t, filepath.Join(dir, "config"), "---\n"+oneContext, url, "certificate-authority: store", ""))
	require.NoError(t, err)
	_, err = config.Context("")
	assert.NoError(t, err)
	_, err = certfile.ReadAuthorities(store)
	assert.NoError(t, err)
}

func TestPipesAreReadOnce(t *testing.T) {
	url, ca := apiServer(t)
	config, err := Load(pipe(t, fmt.Sprintf("---\n"+oneContext, url, "certificate-authority: "+pipe(t, string(ca)), "tokenFile: "+pipe(t, "secret\n"))))
	require.NoError(t, err)
	for range 2 {
		context, err := config.Context("")
		require.NoError(t, err)
		said, err := ask(t, context)
		require.NoError(t, err)
		assert.Equal(t, "/x Bearer secret", said)
	}
}

func TestNodesOfOneClusterAreThoseOfTheCurrentContext(t *testing.T) {
	for current, want := range map[string]string{"a": "node-1 node-2", "b": "node-3", "node-3": "node-3", "other": "node-1 node-2"} {
		config, err := Load(write(t, filepath.Join(t.TempDir(), "config"), `current-context: %s
clusters: [{name: a1, cluster: {server: "https://a1"}}, {name: a2, cluster: {server: "https://a2"}}, {name: b, cluster: {server: "https://b"}}]
users: [{name: a, user: {}}, {name: b, user: {}}]
contexts:
- {name: a, context: {cluster: a1, user: a}}
- {name: b, context: {cluster: b, user: b}}
- {name: other, context: {cluster: missing, user: missing}}
- {name: node-1, context: {cluster: a1, user: a}}
- {name: node-2, context: {cluster: a2, user: a}}
- {name: node-3, context: {cluster: b, user: b}}
`, current))
		require.NoError(t, err)
		nodes, err := config.NodesOfOneCluster()
		require.NoError(t, err)
		var names []string
		for _, node := range nodes {
			names = append(names, node.Name)
		}
		assert.Equal(t, want, strings.Join(names, " "), current)
	}
}
