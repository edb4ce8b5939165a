package admin

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/util/cert"

	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
	"github.com/leasehold/leasehold/cmd/internal/kubeflags"
)

func TestTheStaticPodReplacesOnlyAMissingKubeconfigOrThatOfItsKubernetesCluster(t *testing.T) {
	dir := t.TempDir()
	write := func(name string, data []byte) string {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), data, 0o600))
		return filepath.Join(dir, name)
	}
	kubeconfigOf := func(name string) string {
		ca, _, err := cert.GenerateSelfSignedCertKey(name, nil, nil)
		require.NoError(t, err)
		write(name+".crt", ca)
		data, err := kubeconfig.Encode([]kubeconfig.Server{{Name: "c", URL: "https://" + name}}, ca, "user", "token")
		require.NoError(t, err)
		return write(name+".conf", data)
	}
	peer, key, err := cert.GenerateSelfSignedCertKey("localhost", nil, nil)
	require.NoError(t, err)
	for name, value := range map[string]string{
		"SHARED_CA": "true", "JOIN": "host2:7543",
		"PEER_CA_FILE": write("etcd/ca.crt", peer), "PEER_CERT_FILE": write("etcd/peer.crt", peer), "PEER_KEY_FILE": write("etcd/peer.key", key),
	} {
		t.Setenv("LEASEHOLD_"+name, value)
	}
	kubernetes, other := kubeconfigOf("ca"), kubeconfigOf("other")
	var named string
	servers := func(flag, variable string) (urls []string) {
		t.Setenv("KUBECONFIG", variable)
		contexts, err := (&Client{Kubeconfig: kubeflags.Flags{Path: flag, Context: named}}).loadNodes()
		require.NoError(t, err)
		for _, context := range contexts {
			urls = append(urls, context.URL)
		}
		return urls
	}
	pod := []string{"https://127.0.0.1:7443", "https://host2:7443"}
	home := clientcmd.RecommendedHomeFile
	t.Cleanup(func() { clientcmd.RecommendedHomeFile = home })
	clientcmd.RecommendedHomeFile = filepath.Join(dir, "missing")
	assert.Equal(t, pod, servers("", ""))
	assert.Equal(t, pod, servers("", kubernetes))
	assert.Equal(t, []string{"https://other"}, servers("", other))
	assert.Equal(t, []string{"https://ca"}, servers(kubernetes, other))
	named = "c"
	assert.Equal(t, []string{"https://ca"}, servers("", kubernetes), "a named context is never the static Pod")
	t.Setenv("KUBECONFIG", "")
	_, err = (&Client{Kubeconfig: kubeflags.Flags{Context: named}}).loadNodes()
	assert.ErrorIs(t, err, kubeconfig.ErrNone)
	t.Setenv("KUBECONFIG", filepath.Join(dir, "mistyped"))
	_, err = new(Client).loadNodes()
	assert.ErrorIs(t, err, kubeconfig.ErrNone)
}
