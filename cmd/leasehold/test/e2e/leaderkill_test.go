package e2e

import (
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const (
	// renewDeadline is client-go's default: a holder gives its lock up if no renewal was acknowledged for so long.
	renewDeadline = 10 * time.Second

	killClients = 200
)

// kills returns how many times a test kills nodes, and the number of renewals a second: LEASEHOLD_E2E_KILLS times at the full rate, or
// else a few times at a rate that a busy machine sustains too.
func kills(t *testing.T) (times, rate int) {
	t.Helper()
	given := os.Getenv("LEASEHOLD_E2E_KILLS")
	if given == "" {
		return 2, 500
	}
	times, err := strconv.Atoi(given)
	require.NoError(t, err, "LEASEHOLD_E2E_KILLS")
	return times, 2000
}

// Every acknowledged write must be there exactly once. Clients get no error if an election ends within a request's deadline. Two
// elections in a row may take longer, so 18 of 20 kills must pass without an error. A few kills are too few to check that share.
func TestKilledLeaderLosesAndDoublesNothing(t *testing.T) {
	c := startCluster(t, unpublished)
	var outages []time.Duration
	unheard := 0
	total, rate := kills(t)
	for i := range total {
		leader, _ := c.leader()
		witnesses := c.witness(c.newestRevision(), []int{others(leader)[0]}, []int{others(leader)[1]})
		load := c.renew(others(leader), killClients, rate)
		holder := c.hold(others(leader)[0])
		load.more(t, 2*rate)
		logged := c.logged()
		c.kill(leader)
		load.more(t, 6*rate)
		holder.AwaitRenewal()
		holder.Stop()
		load.stop()

		failures := load.failures()
		if len(failures) == 0 {
			unheard++
		}
		outages = append(outages, load.outage())
		t.Logf("kill %d: %d errors, %d acknowledged, outage %s, slowest renewal %s", i+1, len(failures),
			load.acknowledged(), load.outage().Round(time.Millisecond), load.slowest().Round(time.Millisecond))
		for _, f := range failures[:min(3, len(failures))] {
			t.Logf("  node-%d: %s", f.node, f.what)
		}
		if len(failures) > 0 {
			t.Logf("  elections:\n%s", c.elections(logged))
		}
		for _, w := range witnesses {
			for _, ended := range w.state().resumed {
				t.Logf("  a watch ended on %s", ended)
			}
		}
		c.assertWitnessed(witnesses, load.accounts())
		assert.Less(t, load.longestGap(), renewDeadline, "a lock was lost")

		logged = c.logged()
		c.restart(leader)
		c.assertEqual()
		assert.False(t, c.tookSnapshot(leader, logged), "node-%d did not catch up from the log", leader)
	}
	slices.Sort(outages)
	t.Logf("%d of %d kills were not heard by any client; outages: median %s, longest %s", unheard, total,
		outages[total/2].Round(time.Millisecond), outages[total-1].Round(time.Millisecond))
	if total >= 20 {
		assert.GreaterOrEqual(t, unheard, total*9/10)
	}
}

func nodeName(k int) string { return "node-" + strconv.Itoa(k) }

// logged returns the length of each node's log file; node K's is at K-1.
func (c *cluster) logged() [3]int {
	c.t.Helper()
	var length [3]int
	for k := 1; k <= 3; k++ {
		length[k-1] = len(c.file(nodeName(k), "log"))
	}
	return length
}

// tookSnapshot reports whether node k has installed a snapshot from another node since logged was called.
func (c *cluster) tookSnapshot(k int, logged [3]int) bool {
	c.t.Helper()
	return strings.Contains(c.file(nodeName(k), "log")[logged[k-1]:], "Installed remote snapshot")
}

// elections returns the nodes' log lines about elections since logged was called, in the order of time.
func (c *cluster) elections(logged [3]int) string {
	c.t.Helper()
	var lines []string
	for k := 1; k <= 3; k++ {
		for line := range strings.Lines(c.file(nodeName(k), "log")[logged[k-1]:]) {
			if strings.Contains(line, "elect") || strings.Contains(line, "vote") || strings.Contains(line, "state") {
				at, what, _ := strings.Cut(strings.TrimSpace(line), " ")
				lines = append(lines, at+" "+nodeName(k)+" "+strings.TrimSpace(what))
			}
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}
