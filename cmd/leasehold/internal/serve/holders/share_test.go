package holders

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/leasehold/leasehold/cmd/internal/lastrun"
	"github.com/leasehold/leasehold/fsm"
)

// withLeaks runs check for each kind of leak. create makes the Leases of the namespace pay, and leaked makes each of count Leases in other
// namespaces, whose names check receives.
func withLeaks(t *testing.T, count int, leaked func(n *testNode, name string), create func(*testNode), check func(t *testing.T, n *testNode, names []string)) {
	for name, c := range map[string]struct {
		prefix     string
		namespaces int
		first      bool // the leak is older than the Leases of pay
	}{
		"a namespace that sorts before": {"ci", 1, false},
		"a namespace that sorts after":  {"test", 1, false},
		"an older namespace":            {"ci", 1, true},
		"three older namespaces":        {"ci", 3, true},
		"a namespace for each Lease":    {"ci", count, false},
	} {
		t.Run(name, func(t *testing.T) {
			withNode(t, func(t *testing.T, n *testNode) {
				if !c.first {
					create(n)
				}
				var names []string
				for i := range count {
					names = append(names, fmt.Sprintf("%s-%d/run-%d", c.prefix, i%c.namespaces, i))
					leaked(n, names[i])
				}
				if c.first {
					create(n)
				}
				check(t, n, names)
			})
		})
	}
}

func ofPay(series map[string]int) map[string]int {
	maps.DeleteFunc(series, func(name string, _ int) bool { return !strings.HasPrefix(name, "pay/") })
	return series
}

func leakMonitored(n *testNode, name string) { n.edit(name, labeled("true")) }

func TestALeakOfMonitoredLeasesLeavesOtherNamespacesTheirSeries(t *testing.T) {
	withLeaks(t, maxMonitored+200, leakMonitored, func(n *testNode) {
		n.edit("pay/dead", labeled("true"))
		n.edit("pay/leader", labeled("true"), acquiredBy("a"))
		n.edit("pay/backup", labeled("job"), acquiredBy("a"), finished(lastrun.Run{}))
	}, func(t *testing.T, n *testNode, _ []string) {
		assert.Equal(t, map[string]int{"pay/dead true": 0, "pay/leader true": 1, "pay/backup job": 0}, ofPay(n.series("lease_has_holder")))
		n.edit("pay/backup", acquiredBy("a"), finished(lastrun.Run{ExitStatus: 1}))
		time.Sleep(time.Minute)
		n.stop()
		n.start()
		assert.Equal(t, map[string]int{"pay/dead true": 0, "pay/leader true": 0, "pay/backup job": 0}, ofPay(n.series("lease_has_holder")))
		assert.Contains(t, ofPay(n.series("lease_last_run_timestamp_seconds")), "pay/backup job failed")
		assert.Len(t, n.series("lease_has_holder"), maxMonitored)
		assert.Equal(t, 203, n.series("monitored_leases_omitted")[""])
	})
}

func TestDeletingALeakDoesNotHideTheDeletedLeasesOfOtherNamespaces(t *testing.T) {
	withLeaks(t, 2*maxLost, leakMonitored, func(n *testNode) {
		n.edit("pay/before", labeled("job"))
		n.edit("pay/after", labeled("job"))
	}, func(t *testing.T, n *testNode, names []string) {
		for _, name := range slices.Concat([]string{"pay/before"}, names, []string{"pay/after"}) {
			if n.Apply(fsm.Command{Op: fsm.OpDelete, Key: keyOf(name)}); name == "pay/before" {
				time.Sleep(time.Second)
			}
		}
		n.edit("pay/after", acquiredBy("a"))
		n.lines()
		n.stop()
		n.start()
		assert.Equal(t, map[string]int{"pay/before job": 1, "pay/after job": 1}, ofPay(n.series("lease_label_lost")))
		assert.LessOrEqual(t, n.series("monitored_leases")[""], maxLost)
	})
}

func TestALeakDoesNotDisplaceTheOlderLeasesOfItsOwnNamespace(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		n.edit("scheduler", labeled("true"))
		for i := range maxMonitored {
			leakMonitored(n, fmt.Sprint("run-", i))
		}
		assert.Contains(t, n.series("lease_has_holder"), "ns/scheduler true")
	})
}

func takeOver(n *testNode, name string, times int) {
	for range times {
		n.edit(name, acquiredBy(strconv.FormatUint(n.State().Revision(), 10)))
	}
}

func TestFlappingLeasesDoNotHideTheCrashLoopsOfOtherNamespaces(t *testing.T) {
	withLeaks(t, 2*maxSeries, func(n *testNode, name string) { takeOver(n, name, 10) }, func(n *testNode) {
		takeOver(n, "pay/a", 1)
		takeOver(n, "pay/b", 1)
	}, func(t *testing.T, n *testNode, _ []string) {
		takeOver(n, "pay/a", 5)
		takeOver(n, "pay/b", 6)
		assert.Equal(t, map[string]int{"pay/a": 5, "pay/b": 6}, ofPay(n.series("lease_recent_takeovers")))
		assert.Len(t, n.series("lease_recent_takeovers"), maxSeries)
	})
}

func TestLeasesThatRaiseNoAlertDoNotHideCrashLoops(t *testing.T) {
	withLeaks(t, 2*maxSeries, func(n *testNode, name string) { takeOver(n, name, 4) }, func(n *testNode) {
		for i := range 15 {
			takeOver(n, fmt.Sprint("pay/", i), 6)
		}
	}, func(t *testing.T, n *testNode, _ []string) {
		assert.Len(t, ofPay(n.series("lease_recent_takeovers")), 15)
	})
}

func TestManyTakeoversDoNotResetTheCountsOfOtherNamespaces(t *testing.T) {
	withLeaks(t, 2*maxTracked, func(n *testNode, name string) { takeOver(n, name, 1) }, func(n *testNode) {
		for i := range 4 {
			takeOver(n, fmt.Sprint("pay/", i), 2)
		}
	}, func(t *testing.T, n *testNode, names []string) {
		for _, name := range names {
			takeOver(n, name, 2)
		}
		for i := range 4 {
			takeOver(n, fmt.Sprint("pay/", i), 2)
		}
		assert.Equal(t, map[string]int{"pay/0": 3, "pay/1": 3, "pay/2": 3, "pay/3": 3}, ofPay(n.series("lease_recent_takeovers")))
	})
}
