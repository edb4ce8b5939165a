package kubernetes

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func (c *cluster) etcdctlReadsAndWatches(t *testing.T) {
	l := c.leasehold
	flags := []string{"--cacert", l.flag(t, "--etcd-cafile"), "--cert", l.flag(t, "--etcd-certfile"), "--key", l.flag(t, "--etcd-keyfile"),
		"--dial-timeout", patience.String(), "--command-timeout", patience.String()}
	for k := range nodes {
		flags = append(flags, "--endpoints", "https://"+loopback(l.port+etcdOffset+k))
	}
	etcdctl := func(args ...string) string { return run(t, "etcdctl", append(args, flags...)...) }
	leases, _ := c.leases(t)
	first := create(t, leases, "a")
	prefix := "/registry/leases/" + first.Namespace + "/"

	watching := start(t, "etcdctl", append([]string{"watch", "--prefix", prefix, "--rev", first.ResourceVersion}, flags...)...)
	watching.awaitOutput(t, "PUT\n"+prefix+"a\nk8s\x00")
	create(t, leases, "b")
	assert.Equal(t, []string{prefix + "a", prefix + "b"}, strings.Fields(etcdctl("get", "--prefix", prefix, "--keys-only")))
	assert.Contains(t, etcdctl("get", "--prefix", prefix, "-w", "json"), `"mod_revision":`+first.ResourceVersion+",")
	require.NoError(t, leases.Delete(t.Context(), "b", metav1.DeleteOptions{}))
	watching.awaitOutput(t, "DELETE\n"+prefix+"b")

	health := etcdctl("endpoint", "health")
	assert.Equal(t, nodes, strings.Count(health, "is healthy"), health)
	status := etcdctl("endpoint", "status")
	assert.Len(t, strings.Split(strings.TrimSpace(status), "\n"), nodes)
	assert.Equal(t, 1, strings.Count(status, ", true,"), "one node is the leader:\n%s", status)
}
