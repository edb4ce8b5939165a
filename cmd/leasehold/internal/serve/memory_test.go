package serve

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/httpapi"
)

func TestTheLimitOfWatchesFollowsTheMemoryUnlessItIsSet(t *testing.T) {
	node := clustertest.New(t, 1, clustertest.Options{Memory: true}).Node(1)
	for set, want := range map[int]int{0: 4096, 15_000: 15_000} {
		settings := httpapi.Config{MaxWatches: set}
		(&memoryLimiter{limit: 512 << 20}).configureAPI(&settings, node)
		assert.Equal(t, want, settings.MaxWatches)
	}
}
