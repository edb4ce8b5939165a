package holders

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/leasehold/leasehold/cmd/internal/leasestate"
	"github.com/leasehold/leasehold/cmd/internal/testkit/leasecases"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/kinds/lease"
)

func TestMetricsAndLogAgreeWithLeasesAndTheWebUI(t *testing.T) {
	for _, c := range leasecases.All(t) {
		t.Run(c.Name, func(t *testing.T) {
			withNode(t, func(t *testing.T, n *testNode) {
				n.stop()
				for i, version := range c.Versions {
					time.Sleep(time.Until(version.At))
					if version.Lease.Labels[lease.MonitorLabel] == "" {
						labeled("job")(version.Lease) // only a monitored Lease has series
					}
					n.store(version.Lease)
					if i == 0 {
						n.Apply(fsm.Command{Op: fsm.OpCompact, Revision: n.State().Revision()})
						n.start()
					}
					synctest.Wait()
				}
				time.Sleep(time.Until(c.Now) - scanInterval) // series waits for the rest
				hasHolder := map[bool]int{true: 1}[c.State == leasestate.Held]
				assert.Equal(t, []int{hasHolder}, slices.Collect(maps.Values(n.series("lease_has_holder"))))
				_, expired := n.monitor.CountLeases()
				assert.Equal(t, c.State == leasestate.Expired, expired["ns"] == 1, "counted as expired")

				var result leasestate.Result
				for labels := range n.series("lease_last_run_timestamp_seconds") {
					result = leasestate.Result(strings.Fields(labels)[2])
				}
				if last := c.Versions[len(c.Versions)-1].Lease.Spec; last.RenewTime != nil || last.AcquireTime != nil { // the series is a time
					assert.Equal(t, c.Result, result)
				}
				if c.Log != "" {
					assert.Contains(t, strings.Join(n.lines(), "\n"), "reason="+c.Log+` previous_holder="a"`)
				}
			})
		})
	}
}
