package kubernetes

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// The tests of a mode share one kube-apiserver, because its start is expensive. Each can run alone.
func TestJoined(t *testing.T) {
	inBothModes(t, func(t *testing.T, c *cluster) {
		c.join(t)
		t.Run("WritesReachAWatch", c.writesReachAWatch)
		t.Run("ListsSelectAndPage", c.listsSelectAndPage)
		t.Run("BothAPIsShowTheSameLease", c.bothAPIsShowTheSameLease)
		t.Run("ALabelSelectsALeaseForMonitoring", c.aLabelSelectsALeaseForMonitoring)
		t.Run("BothAPIsShowTheSameCandidate", c.bothAPIsShowTheSameCandidate)
		t.Run("BothAPIsShareFieldManagers", c.bothAPIsShareFieldManagers)
		t.Run("ElectorsOfBothAPIsTakeTurns", c.electorsOfBothAPIsTakeTurns)
		t.Run("CascadesWaitForTheGarbageCollector", c.cascadesWaitForTheGarbageCollector)
		if c.mode == aggregated {
			t.Run("ReviewsAreExempt", c.reviewsAreExempt)
		}
		t.Run("ThousandKubeletsRenew", c.thousandKubeletsRenew)
		if c.mode == asEtcd {
			t.Run("EtcdctlReadsAndWatches", c.etcdctlReadsAndWatches)
		}
		t.Run("NodeRestartsLoseNoWrite", c.nodeRestartsLoseNoWrite)
		t.Run("NodeKillsLoseNoWrite", c.nodeKillsLoseNoWrite)
		t.Run("APIServerRestartsWithItsLeases", c.apiserverRestartsWithItsLeases) // last: it leaves no kube-apiserver
		assert.Empty(t, c.etcd.keys(t, "/registry/leases/test-"))
		assert.Empty(t, c.etcd.keys(t, "/registry/leasecandidates/test-"))
	})
}
