package kubernetes

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/strategicpatch"
	"sigs.k8s.io/yaml"

	"github.com/leasehold/leasehold/cmd/internal/testkit/commandtest"
)

func patch(t *testing.T, input, args string) (string, error) {
	return commandtest.Of(func() *cobra.Command {
		command := Command()
		command.SetIn(strings.NewReader(input))
		return command
	}).Run(t, strings.Fields("kubernetes patch "+args)...)
}

func kubeadmConfig(t *testing.T, version, rest string) string {
	text, err := yaml.Marshal(map[string]any{
		"kind": "ConfigMap", "metadata": map[string]any{"name": "kubeadm-config", "resourceVersion": "7"},
		"data": map[string]any{"ClusterConfiguration": "kind: ClusterConfiguration\napiVersion: kubeadm.k8s.io/" + version + "\n" + rest},
	})
	require.NoError(t, err)
	return string(text)
}

func TestPatchPrintsFlags(t *testing.T) {
	for args, want := range map[string]string{
		"":                                      "--etcd-servers-overrides=coordination.k8s.io/leases#https://127.0.0.1:7642\n",
		"--address https://a:1,https://[::1]:2": "--etcd-servers-overrides=coordination.k8s.io/leases#https://a:1;https://[::1]:2\n",
		"--lease-candidates --watch-cache=false": "--etcd-servers-overrides=coordination.k8s.io/*#https://127.0.0.1:7642\n" +
			"--watch-cache-sizes=leases.coordination.k8s.io#0,leasecandidates.coordination.k8s.io#0\n",
	} {
		got, err := patch(t, "", "flags "+args)
		require.NoError(t, err)
		assert.Equal(t, want, got)
	}
}

func TestProbesPatchKeepsTheCommandAndThePorts(t *testing.T) {
	text, err := patch(t, "", "probes")
	require.NoError(t, err)
	changes, err := yaml.YAMLToJSON([]byte(text))
	require.NoError(t, err)
	pod := `{"spec": {"containers": [{"name": "kube-apiserver", "command": ["a"], "livenessProbe": {"httpGet": {"path": "/livez", "port": 6443}}}]}}`
	patched, err := strategicpatch.StrategicMergePatch([]byte(pod), changes, corev1.Pod{})
	require.NoError(t, err)
	var got corev1.Pod
	require.NoError(t, yaml.UnmarshalStrict(patched, &got))
	require.Len(t, got.Spec.Containers, 1)
	assert.Equal(t, []string{"a"}, got.Spec.Containers[0].Command)
	assert.Equal(t, 6443, got.Spec.Containers[0].LivenessProbe.HTTPGet.Port.IntValue())
	assert.Equal(t, "/livez?exclude=etcd-override-0", got.Spec.Containers[0].LivenessProbe.HTTPGet.Path)
}

func TestPatchedConfigKeepsWhatIsNotAboutLeases(t *testing.T) {
	const ours = "coordination.k8s.io/leases#https://127.0.0.1:7642"
	for name, c := range map[string]struct{ version, before, args, after string }{
		"no flags yet": {"v1beta4", "big: 10000000", "", "big: 10000000\napiServer: {extraArgs: [{name: etcd-servers-overrides, value: '" + ours + "'}]}"},
		"other overrides follow": {"v1beta4",
			"apiServer: {certSANs: [a], extraArgs: [{name: etcd-servers-overrides, value: '/events#e'}, {name: v, value: '2'}, {name: etcd-servers-overrides, value: '/pods#p'}]}", "",
			"apiServer: {certSANs: [a], extraArgs: [{name: v, value: '2'}, {name: etcd-servers-overrides, value: '" + ours + ",/events#e,/pods#p'}]}"},
		"an earlier call is replaced": {"v1beta4",
			"apiServer: {extraArgs: [{name: etcd-servers-overrides, value: 'coordination.k8s.io/*#https://a:7643;https://b:7643'}, {name: watch-cache-sizes, value: 'leases.coordination.k8s.io#0'}]}", "",
			"apiServer: {extraArgs: [{name: etcd-servers-overrides, value: '" + ours + "'}]}"},
		"undo": {"v1beta4",
			"apiServer: {extraArgs: [{name: etcd-servers-overrides, value: '" + ours + "'}, {name: watch-cache-sizes, value: 'leases.coordination.k8s.io#0,pods#0'}]}", "--undo",
			"apiServer: {extraArgs: [{name: watch-cache-sizes, value: 'pods#0'}]}"},
		"a map": {"v1beta3", "apiServer: {extraArgs: {v: '2', etcd-servers-overrides: '/events#e'}}", "--watch-cache=false",
			"apiServer: {extraArgs: {v: '2', etcd-servers-overrides: '" + ours + ",/events#e', watch-cache-sizes: 'leases.coordination.k8s.io#0'}}"},
		"undo in a map": {"v1beta3", "apiServer: {extraArgs: {etcd-servers-overrides: '" + ours + "'}}", "--undo", "apiServer: {extraArgs: {}}"},
	} {
		t.Run(name, func(t *testing.T) {
			once, err := patch(t, kubeadmConfig(t, c.version, c.before), "config "+c.args)
			require.NoError(t, err)
			var got, want corev1.ConfigMap
			require.NoError(t, yaml.Unmarshal([]byte(once), &got))
			require.NoError(t, yaml.Unmarshal([]byte(kubeadmConfig(t, c.version, c.after)), &want))
			assert.Equal(t, want.ObjectMeta, got.ObjectMeta)
			assert.YAMLEq(t, want.Data["ClusterConfiguration"], got.Data["ClusterConfiguration"])
			twice, err := patch(t, once, "config "+c.args)
			require.NoError(t, err)
			assert.Equal(t, once, twice)
		})
	}
}

func TestPatchRefusesBadInputAndPrintsNothing(t *testing.T) {
	for _, c := range []struct{ input, args, want string }{
		{"", "", "config, probes or flags"},
		{"", "probe", "config, probes or flags"},
		{"", "flags --undo", "only with `patch config`"},
		{"", "flags --address host1:7643", "must be https://HOST:PORT"},
		{"", "flags --address https://host1", "must be https://HOST:PORT"},
		{"", "flags --address https://a:1#b", "must be https://HOST:PORT"},
		{"", "flags --address https://a:1;https://b:1", "must be https://HOST:PORT"},
		{"", "flags --address https://a\u009b:1", `"https://a\u009b:1": must be`},
		{kubeadmConfig(t, "v1beta4", `clusterName: "a\u009b"`), "config", "control characters"},
		{"", "config", "kubectl -n kube-system get configmap"},
		{"NAME DATA\nkubeadm-config 1", "config", "kubectl -n kube-system get configmap"},
		{kubeadmConfig(t, "v1beta4", "a: 1\na: 2"), "config", `duplicate key "a"`},
		{kubeadmConfig(t, "v1beta4", "apiServer: 1"), "config", "apiServer must be an object"},
		{kubeadmConfig(t, "v1beta4", "apiServer: {extraArgs: {v: '2'}}"), "config", "wrong format for apiVersion kubeadm.k8s.io/v1beta4"},
	} {
		out, err := patch(t, c.input, c.args)
		assert.ErrorContains(t, err, c.want, c.args)
		assert.Empty(t, out, c.args)
	}
}
