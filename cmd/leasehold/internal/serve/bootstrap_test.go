package serve

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/clustertest"
)

func TestTheStatusReportsAMemberThatCouldBootstrapAlone(t *testing.T) {
	config := alone(t)
	keeper, who, err := loadReloadableFiles(config, hclog.NewNullLogger())
	require.NoError(t, err)
	reported := func(config Config, c *clustertest.Cluster) bool {
		c.WaitReady()
		self := newStatusReporter(config, keeper, who)
		self.node.Store(c.Node(1))
		status, err := self.status()
		require.NoError(t, err)
		return status.BootstrapsAlone
	}
	grown := clustertest.New(t, 2, clustertest.Options{Memory: true})
	assert.True(t, reported(config, grown))
	assert.False(t, reported(config, clustertest.New(t, 1, clustertest.Options{Memory: true})), "it has no peers")

	withFlag, withPeers := config, config
	withFlag.Join, withPeers.InitialCluster = []string{"b:7543"}, map[string]string{"n1": "a:7543", "n2": "b:7543"}
	assert.False(t, reported(withFlag, grown))
	assert.False(t, reported(withPeers, grown))

	config.file = filepath.Join(t.TempDir(), "serve.yaml")
	require.NoError(t, os.WriteFile(config.file, []byte("join: b:7543\n"), 0o600))
	assert.False(t, reported(config, grown), "join was added after the start")
}
