package kubeconfig

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"
)

// generated returns a kubeconfig for the hosts NAME and NAME-node-N, in which the context cluster is renamed to name.
func generated(t *testing.T, ca []byte, name string, nodes ...string) string {
	servers := []Server{{Name: "cluster", URL: "https://" + name}}
	for _, node := range nodes {
		servers = append(servers, Server{Name: node, URL: "https://" + name + "-" + node})
	}
	data, err := Encode(servers, ca, "admin", name)
	require.NoError(t, err)
	return strings.ReplaceAll(string(data), ": cluster\n", ": "+name+"\n")
}

func withoutSuffixes(file string) string {
	return regexp.MustCompile(`-[0-9a-f]{8}\n`).ReplaceAllString(file, "\n")
}

// listInEnvironment lists files in KUBECONFIG, behind one that selects a context.
func listInEnvironment(t *testing.T, current string, files ...string) {
	paths := []string{write(t, filepath.Join(t.TempDir(), "file"), "current-context: %s", current)}
	for _, file := range files {
		paths = append(paths, write(t, filepath.Join(t.TempDir(), "file"), "%s", file))
	}
	t.Setenv("KUBECONFIG", strings.Join(paths, ":"))
}

func TestMergedClustersWithOneCAStayApart(t *testing.T) {
	_, ca := apiServer(t)
	prod := generated(t, []byte(ca), "prod", "node-1", "node-2")
	small := generated(t, []byte(ca), "staging", "node-1")
	large := generated(t, []byte(ca), "staging", "node-1", "node-2", "node-3", "node-4")
	for _, staging := range []string{small, large, withoutSuffixes(small), withoutSuffixes(large)} {
		for _, current := range []string{"prod", "staging"} {
			listInEnvironment(t, current, prod, staging)
			asKubectl, err := clientcmd.NewDefaultClientConfigLoadingRules().Load()
			require.NoError(t, err)
			flattened := filepath.Join(t.TempDir(), "flattened")
			require.NoError(t, clientcmd.WriteToFile(*asKubectl, flattened))

			for _, path := range []string{"", flattened} {
				config, err := Load(path)
				require.NoError(t, err)
				for _, read := range []func() ([]Context, error){
					config.Nodes, config.NodesOfOneCluster, func() ([]Context, error) { return config.SameCluster("") },
				} {
					contexts, err := read()
					require.NoError(t, err)
					require.NotEmpty(t, contexts)
					for _, context := range contexts {
						assert.Contains(t, context.URL, current)
						assert.Equal(t, current, context.Token)
					}
				}
			}
		}
	}
}

func TestContextWhoseEntriesAnotherFileHidesIsRejected(t *testing.T) {
	_, ca := apiServer(t)
	prod := withoutSuffixes(generated(t, []byte(ca), "prod", "node-1"))
	staging := withoutSuffixes(generated(t, []byte(ca), "staging", "node-1", "node-2"))
	listInEnvironment(t, "staging", prod, prod, staging)
	config, err := Load("")
	require.NoError(t, err)

	_, err = config.Nodes()
	assert.ErrorContains(t, err, `a different cluster that is also named "cluster"`)
	_, err = config.Context("node-2")
	assert.ErrorContains(t, err, `a different user that is also named "admin"`)
	contexts, err := config.SameCluster("prod")
	require.NoError(t, err)
	assert.Len(t, contexts, 2)
}

func TestRenamedEntriesEqualThoseOfANewFile(t *testing.T) {
	_, ca := apiServer(t)
	decode := func(text string) *api.Config {
		file, err := Decode([]byte(text))
		require.NoError(t, err)
		return file
	}
	text := generated(t, []byte(ca), "prod", "node-1", "node-2")
	file := decode(withoutSuffixes(text))
	RenameEntries(file, "admin", "admin")
	assert.Equal(t, decode(text), file)
}
