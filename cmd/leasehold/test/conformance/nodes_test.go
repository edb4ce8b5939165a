package conformance

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
	"github.com/leasehold/leasehold/httpapi/conformance"
)

// TestThreeNodes runs the recorded cases against a cluster with the settings of the recorded server.
func TestThreeNodes(t *testing.T) {
	skip.Slow(t)
	t.Parallel()
	corpus, err := conformance.Recorded()
	require.NoError(t, err)
	conformance.Require(t, conformance.Check{Corpus: corpus, Once: true, Server: startCluster(t, "--anonymous-auth", "--history-age", "75s")})
}

// TestGatedThreeNodes runs the cases that need feature gates, and a server without anonymous requests.
func TestGatedThreeNodes(t *testing.T) {
	skip.Slow(t)
	t.Parallel()
	corpus, err := conformance.Gated()
	require.NoError(t, err)
	conformance.Require(t, conformance.Check{
		Corpus: corpus,
		Once:   true,
		Server: startCluster(t, "--feature-gates", "ShardedListAndWatch=true,CBORServingAndStorage=true"),
	})
}
