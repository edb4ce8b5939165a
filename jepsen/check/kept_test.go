package check_test

import (
	"compress/gzip"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/history"
)

// keptResults holds the result of each history below: the number that each checker judged, the guarantees for which it had nothing to judge,
// and the guarantee and lines of each finding.
const keptResults = "testdata/results.txt"

// TestHistoriesAreJudgedAsBefore shows that a change of the checkers changes no result. It judges the golden histories, mutants of random
// histories, and recorded histories of simulated clusters and of real processes. Two of the simulated clusters lost or repeated old data.
// After an intended change of a result, run it with JEPSEN_CHECK_KEEP=1, which replaces the kept results, and read the diff.
func TestHistoriesAreJudgedAsBefore(t *testing.T) {
	var results strings.Builder
	judge := func(name string, h *history.History, options check.Options) {
		results.WriteString(name + "\n" + resultLines(check.Judge(h, options)))
	}
	for _, g := range good {
		s := newStory(t)
		g.tell(s)
		judge("good: "+g.what, s.history(), check.Options{})
	}
	for _, b := range bad {
		s := newStory(t)
		b.tell(s)
		judge("bad: "+b.what, s.history(), check.Options{})
	}
	for _, name := range slices.Sorted(maps.Keys(illegal)) {
		for seed := range uint64(5) {
			if tale := newTale(seed); illegal[name](tale) {
				judge(fmt.Sprintf("illegal, seed %d: %s", seed, name), build(t, tale.lines), check.Options{LinearOperations: -1})
			}
		}
	}
	files, err := filepath.Glob("testdata/*.jsonl.gz")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, name := range files {
		options := check.Options{
			NeedFaults: true, NeedStreams: true, MayMiss: true, MaxOpen: 0.03, Recovery: 30 * time.Second, LinearOperations: -1,
			Heartbeat: 10 * time.Second, HeartbeatKeys: "sim-heartbeat", HeartbeatMissed: 3,
		}
		if strings.HasPrefix(filepath.Base(name), "processes-") {
			options.Own, options.Remembers, options.HeartbeatKeys = []string{"jepsen"}, true, "jepsen-heartbeat"
		}
		judge("recorded: "+filepath.Base(name), recorded(t, name), options)
	}

	if os.Getenv("JEPSEN_CHECK_KEEP") != "" {
		require.NoError(t, os.WriteFile(keptResults, []byte(results.String()), 0o644))
	}
	kept, err := os.ReadFile(keptResults)
	require.NoError(t, err)
	assert.Equal(t, string(kept), results.String())
}

// resultLines describes a report without its sentences.
func resultLines(report check.Report) string {
	var judged, found strings.Builder
	for _, r := range report.Results {
		if r.Checked > 0 {
			fmt.Fprintf(&judged, " %s %d", r.Checker, r.Checked)
			if len(r.Unseen) > 0 {
				fmt.Fprintf(&judged, " (not %s)", strings.Join(r.Unseen, " "))
			}
		}
		for _, f := range r.Findings {
			fmt.Fprintf(&found, "  %s %s.%s lines %v\n", f.Verdict, r.Checker, f.Guarantee, f.Lines)
		}
		if r.More > 0 {
			fmt.Fprintf(&found, "  %s: %d more\n", r.Checker, r.More)
		}
	}
	return "  judged:" + judged.String() + "\n" + found.String()
}

// recorded reads a compressed history.
func recorded(t *testing.T, name string) *history.History {
	file, err := os.Open(name)
	require.NoError(t, err)
	defer file.Close()
	lines, err := gzip.NewReader(file)
	require.NoError(t, err)
	h, err := history.Read(lines)
	require.NoError(t, err, name)
	return h
}
