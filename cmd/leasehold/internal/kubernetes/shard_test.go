package kubernetes

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func withOverrides(t *testing.T, overrides string) string {
	return kubeadmConfig(t, "v1beta4", "apiServer:\n  extraArgs:\n  - name: etcd-servers-overrides\n    value: "+overrides+"\n")
}

func TestAShardIsReplacedOnlyOnRequestAndComesBack(t *testing.T) {
	for shard, args := range map[string]string{
		"coordination.k8s.io/leases#https://s1:2379;https://s2:2379":                                "",
		"coordination.k8s.io/*#https://s1:2379":                                                     " --lease-candidates",
		"coordination.k8s.io/leases#https://s:2379,coordination.k8s.io/leasecandidates#https://c:1": " --lease-candidates --address https://lb:443",
	} {
		before := withOverrides(t, shard+",/events#https://e:2379")
		out, err := patch(t, before, "config"+args)
		assert.ErrorContains(t, err, "--replace-override")
		assert.Empty(t, out)
		_, err = patch(t, before, "config --undo")
		assert.ErrorContains(t, err, "was not removed")

		out, err = patch(t, before, "config --replace-override"+args)
		require.NoError(t, err)
		assert.NotContains(t, out, "value: "+shard)
		out, err = patch(t, out, "config --watch-cache=false"+args)
		require.NoError(t, err)
		out, err = patch(t, out, "config --undo")
		require.NoError(t, err)
		assert.Contains(t, out, "value: "+shard+",/events#https://e:2379\n")
		assert.NotContains(t, out, "annotations")
	}
}

func TestLeaseCandidatesDoNotLeaveAShardUnasked(t *testing.T) {
	_, err := patch(t, withOverrides(t, "coordination.k8s.io/*#https://s:2379"), "config --replace-override")
	assert.ErrorContains(t, err, "add --lease-candidates")

	out, err := patch(t, withOverrides(t, "coordination.k8s.io/leasecandidates#https://s:2379"), "config")
	require.NoError(t, err)
	assert.Contains(t, out, "7642,coordination.k8s.io/leasecandidates#https://s:2379\n")
}

func TestUndoRemovesAnOverrideOfAnEarlierVersionWithItsAddress(t *testing.T) {
	out, err := patch(t, withOverrides(t, "coordination.k8s.io/leases#https://lb:443"), "config --undo --address https://lb:443")
	require.NoError(t, err)
	assert.NotContains(t, out, "coordination.k8s.io")
}

func TestAShardThatKubeadmDoesNotKnowCannotBeReplaced(t *testing.T) {
	_, err := patch(t, withOverrides(t, "/events#https://e:2379"), "config --replace-override")
	assert.ErrorContains(t, err, "so that --undo can restore it")
}

func TestAShardThatIsReplacedTwiceComesBackOnce(t *testing.T) {
	const shard = "coordination.k8s.io/leases#https://s:2379"
	out, err := patch(t, withOverrides(t, shard), "config --replace-override")
	require.NoError(t, err)
	out, err = patch(t, strings.Replace(out, balancer, "https://s:2379", 1), "config --replace-override")
	require.NoError(t, err)
	out, err = patch(t, out, "config --undo")
	require.NoError(t, err)
	assert.Contains(t, out, "value: "+shard+"\n")
}
