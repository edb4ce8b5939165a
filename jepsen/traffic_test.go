package jepsen

import (
	"cmp"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/history"
)

func TestARunNeedsAcknowledgedWritesAcrossItsFaults(t *testing.T) {
	// Times are in tenths of a second. The time limit is from 100 to 700, and all writes outside it succeed.
	const tenth = int64(100 * time.Millisecond)
	repeat := func(kind string, length, every int64, nodes ...string) (all []history.Window) {
		for at := int64(100); at < 700; at += every {
			all = append(all, history.Window{Kind: kind, Fault: history.Fault{Nodes: nodes}, Start: at * tenth, Stop: (at + length) * tenth})
		}
		return all
	}
	one, all := repeat("kill-one", 600, 600, "n1"), []string{"n1", "n2", "n3"}
	for name, c := range map[string]struct {
		workload   string
		rate       float64
		faults     []history.Window
		gap, every int64 // writes fail for gap at the start of every interval
		want       check.Verdict
	}{
		"failovers":                 {faults: one, gap: 30, every: 100, want: check.Pass},
		"one long gap":              {faults: one, gap: 350, every: 600, want: check.Invalid},
		"several gaps":              {faults: one, gap: 70, every: 100, want: check.Invalid},
		"a slow trickle":            {faults: one, rate: 30, gap: 29, every: 30, want: check.Invalid},
		"a trickle without gaps":    {faults: one, gap: 9, every: 10, want: check.Invalid},
		"a low rate":                {faults: one, rate: 1, gap: 49, every: 50, want: check.Pass},
		"one short fault":           {faults: repeat("pause-one", 40, 600, "n1"), gap: 40, every: 600, want: check.Pass},
		"one planned outage":        {faults: repeat("restore", 100, 600, all...), gap: 120, every: 600, want: check.Pass},
		"planned outages":           {faults: repeat("kill-all", 50, 100, all...), gap: 70, every: 100, want: check.Pass},
		"hardly ever a quorum":      {faults: repeat("kill-all", 80, 100, all...), gap: 500, every: 600, want: check.Invalid},
		"a stalled rolling restart": {faults: repeat("rolling-restart", 600, 600, all...), gap: 350, every: 600, want: check.Invalid},
		"electors":                  {workload: "election", faults: one, gap: 19, every: 20, want: check.Pass},
		"stalled electors":          {workload: "election", faults: one, gap: 400, every: 600, want: check.Invalid},
		"stalled locks":             {workload: lockWorkload, faults: one, gap: 350, every: 600, want: check.Invalid},
		"stalled holders":           {workload: HoldersWorkload, faults: one, gap: 400, every: 600, want: check.Invalid},
		"holders in an outage":      {workload: HoldersWorkload, faults: repeat("all-killed", 600, 600, all...), gap: 600, every: 600, want: check.Pass},
	} {
		h := &history.History{Windows: c.faults, End: 800 * tenth}
		for at := range int64(800) {
			write := history.Operation{F: history.Update, Outcome: history.OK, Returned: at * tenth}
			if 100 <= at && at < 700 && (at-100)%c.every < c.gap {
				write.Outcome, write.Answer = history.Fail, &history.Answer{Code: 409}
			}
			h.Operations = append(h.Operations, write, history.Operation{F: history.Get, Outcome: history.OK, Returned: at * tenth})
		}
		result := judgeTraffic(&Spec{Workloads: []string{cmp.Or(c.workload, "mixed")}, Nodes: 3, Rate: cmp.Or(c.rate, 500), Duration: time.Minute}, h)
		assert.Equal(t, c.want, result.Verdict, "%s: %s", name, result.Note)
	}
}

func TestAViolationFailsARunWithoutWrites(t *testing.T) {
	h := &history.History{Windows: []history.Window{{Kind: "kill-one", Stop: history.Never}}, End: int64(time.Minute)}
	spec := Spec{Workloads: []string{"register"}, Nodes: 3, Rate: 100, Duration: time.Minute}
	outcome, err := judgeHistory(t.TempDir(), spec, facts{NemesisErrors: []string{"n1 did not recover"}}, h)
	require.NoError(t, err)
	assert.Subset(t, outcome.Report.Findings(), judgeTraffic(&spec, h).Findings[:1])
	assert.Equal(t, check.Broken, outcome.Report.Verdict)
}
