package jepsen

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/history"
	"github.com/leasehold/leasehold/jepsen/report"
)

func TestAProcessThatEndsByItselfBreaksLivenessUnlessItsDiskGaveItAReason(t *testing.T) {
	second := time.Second.Nanoseconds()
	window := func(kind string, stop int64, nodes ...string) history.Window {
		return history.Window{Fault: history.Fault{Nodes: nodes}, Kind: kind, Start: 10 * second, Stop: stop}
	}
	for name, c := range map[string]struct {
		window    history.Window
		at        int64
		explained bool
	}{
		"no disk was touched":             {window("kill-leader", 20*second, "n1"), 15, false},
		"pauses are survived":             {window("pause-one", 20*second, "n1"), 15, false},
		"load is survived":                {window("overload", 20*second), 15, false},
		"its disk fails":                  {window("disk-error", 20*second, "n1"), 15, true},
		"its disk failed a moment before": {window("disk-full", 20*second, "n1"), 25, true},
		"its disk works again":            {window("disk-full", 20*second, "n1"), 31, false},
		"its disk hangs":                  {window("disk-hung", 25*second, "n1"), 21, false},
		"all disks are full":              {window("disk-full-all", 20*second, "n1", "n2", "n3"), 15, true},
		"its disk is slow for good":       {window("slow-disk", history.Never, "n1"), 300, false},
		"its disk will fail later":        {window("disk-error", 20*second, "n1"), 9, false},
		"another's disk fails":            {window("disk-error", 20*second, "n2"), 15, false},
		"it was taken out":                {window("membership", 20*second, "n1"), 15, true},
		"it was let in again":             {window("membership", 20*second, "n1"), 21, false},
		"its files were harmed long ago":  {window("corrupt", 20*second, "n1"), 300, true},
	} {
		t.Run(name, func(t *testing.T) {
			exits := []report.Exit{{Node: "n1", At: c.at * second, What: "n1 ended by itself"}}
			findings, note := judgeExits(exits, &history.History{Windows: []history.Window{c.window}})
			assert.Equal(t, c.explained, exits[0].Expected)
			if c.explained {
				assert.Empty(t, findings)
				assert.Equal(t, "expected node exits after disk faults or member removals: 1", note)
				return
			}
			require.Len(t, findings, 1)
			assert.Equal(t, check.Finding{Guarantee: "log", Verdict: check.Broken, Time: c.at * second, Sentence: "n1 ended by itself"}, findings[0])
			assert.Empty(t, note)
		})
	}
}
