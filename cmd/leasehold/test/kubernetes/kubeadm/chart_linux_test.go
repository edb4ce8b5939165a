package kubeadm

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
)

const adminVolume = "projected: {sources: [{configMap: {name: leasehold-client}}, {secret: {name: leasehold-user-admin}}]}"

// TestChart follows docs/operations/helm.md. Each part leaves a healthy release of three Pods for the next, so the first that fails ends it.
func TestChart(t *testing.T) {
	c := startChartTest(t)
	for _, part := range []podPart{
		{"Install", c.install},
		{"Drain", c.drain},
		{"DeadWorker", c.deadWorker},
		{"Credentials", c.credentials},
		{"Revoke", c.revoke},
		{"UnsafeUpgrade", c.unsafeUpgrade},
		{"LostVolumes", c.lostVolumes},
		{"Scale", c.scale},
		{"Restore", c.restore},
		{"Rendered", c.rendered},
		{"FormerRelease", c.formerRelease},
	} {
		if !t.Run(part.name, part.run) {
			return
		}
	}
}

// startAdminElectors starts both groups of electors in the namespace of a healthy release.
func (c *chartTest) startAdminElectors(t *testing.T) *electors {
	t.Helper()
	c.awaitHealthy(t, 3)
	return c.startElectors(t, "leasehold", adminVolume, withClientGo, withLeaselock)
}

func (c *chartTest) install(t *testing.T) {
	c.resetNamespace(t, "leasehold")
	assert.Contains(t, c.follow(t, "Install"), "healthy: all 3 nodes are ready")
	c.startAdminElectors(t)
}

// drain drains each worker. Its Pod has a local volume, and so stays pending until the worker is uncordoned.
func (c *chartTest) drain(t *testing.T) {
	const drain = "kubectl drain host%d --ignore-daemonsets"
	e := c.startAdminElectors(t)
	for i, worker := range workers {
		e.keepsLeases(t, func() {
			c.succeeds(t, fmt.Sprintf(drain, worker))
			next := workers[(i+1)%len(workers)]
			assert.Contains(t, c.fails(t, fmt.Sprintf(drain+" --timeout 4s", next)), "disruption budget")
			c.succeeds(t, fmt.Sprintf("kubectl uncordon host%d host%d", worker, next))
			c.awaitHealthy(t, 3)
		})
	}
}

// deadWorker keeps each Pod's worker off for as long as the Service still sends connections there.
func (c *chartTest) deadWorker(t *testing.T) {
	e := c.startAdminElectors(t)
	for _, pod := range []string{"leasehold-0", "leasehold-1", "leasehold-2"} {
		worker := c.workerOf(t, pod)
		e.keepsLeases(t, func() {
			c.powerOff(t, worker)
			c.succeeds(t, "kubectl wait --for condition=Ready=false --timeout 3m pod/"+pod)
			c.powerOn(t, worker)
			c.awaitHealthy(t, 3)
		})
	}
}
