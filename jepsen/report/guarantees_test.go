package report

import (
	"compress/gzip"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/history"
)

// firstRun returns a recording of the first command in jepsen/README.md: a kill and a partition of the leader, which end after 10 s. One list
// fails on n2 at 5.6 s, and no client sends n2 another until 20 s. The clients pause for 5 s before their last write.
func firstRun(t *testing.T) *history.History {
	file, err := os.Open("testdata/idle-lists.jsonl.gz")
	require.NoError(t, err)
	defer file.Close()
	lines, err := gzip.NewReader(file)
	require.NoError(t, err)
	h, err := history.Read(lines)
	require.NoError(t, err)
	return h
}

func judged(h *history.History) check.Report {
	return check.Judge(h, check.Options{Own: []string{"jepsen"}})
}

// guarantee returns the only guarantee whose text contains part.
func guarantee(t *testing.T, r Results, part string) Guarantee {
	t.Helper()
	found := slices.DeleteFunc(slices.Clone(r.Guarantees), func(g Guarantee) bool { return !strings.Contains(g.Text, part) })
	require.Len(t, found, 1)
	return found[0]
}

func TestIdleTimeIsNoOutage(t *testing.T) {
	h := firstRun(t)
	var lastFault int64
	for _, w := range h.Windows {
		lastFault = max(lastFault, w.Stop)
	}
	for _, g := range Gaps(h) {
		for _, drawn := range g.gaps {
			if drawn.To-drawn.From > noticed {
				assert.Less(t, drawn.To, lastFault+3*second, "%s on %q", g.F, g.Node)
			}
		}
		if g.Node == "" && g.F == history.Update {
			assert.InDelta(t, 3.2, float64(g.Long)/1e9, 0.1, "the real outage is still reported")
		}
	}
	results := judged(h).Results
	liveness := results[slices.IndexFunc(results, func(r check.Result) bool { return r.Checker == "liveness" })]
	assert.Regexp(t, `longest time without an acknowledged write: [23]\.\d s from 5\.\d+ s into the run \(periods with no write in flight do not count\), during `, liveness.Note)
}

func TestAGuaranteeIsCheckedOnlyUnderAFaultThatCanBreakIt(t *testing.T) {
	parts := []string{"never lost", "linearizable", "only rise", "watch can resume", "unknown outcome", "serves again"}
	for name, c := range map[string]struct {
		fault history.Window
		held  []string
	}{
		"power loss of all":       {history.Window{Kind: "power-loss-all", Fault: history.Fault{Family: "disk", Effect: "silent"}}, []string{parts[0], parts[2], parts[3], parts[4], parts[5]}},
		"power loss of one":       {history.Window{Kind: "power-loss-one", Fault: history.Fault{Family: "disk", Effect: "silent"}}, parts[2:]},
		"kill of all":             {history.Window{Kind: "kill-all", Fault: history.Fault{Family: "kill", Effect: "silent"}}, parts[2:]},
		"partition":               {history.Window{Kind: "partition-one", Fault: history.Fault{Family: "partition", Effect: "lag"}}, []string{parts[1], parts[3], parts[4], parts[5]}},
		"partition from clients":  {history.Window{Kind: "partition-client", Fault: history.Fault{Family: "partition", Effect: "lag"}}, parts[3:]},
		"power loss that failed":  {history.Window{Kind: "power-loss-all", Fault: history.Fault{Family: "disk", Error: "busy"}}, nil},
		"fault without an effect": {history.Window{Kind: "kill-all", Fault: history.Fault{Family: "kill"}}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			h := firstRun(t)
			verdict := judged(h)
			h.Windows = []history.Window{c.fault}
			r := summarize(h, verdict, Run{})
			for i, part := range parts {
				want := notChecked
				if slices.Contains(c.held, part) {
					want = held
				}
				assert.Equal(t, want, guarantee(t, r, part).Status, part)
				assert.Equal(t, want, r.status([]string{"D1", "O5", "V3", "W6", "A3", "D5"}[i]), "the check behind %q agrees", part)
			}
		})
	}
}

func TestARunWithoutPowerLossSaysHowToGetOne(t *testing.T) {
	h, dir := firstRun(t), t.TempDir()
	verdict := judged(h)
	require.NoError(t, Write(dir, h, verdict, Run{}))
	page := read(t, dir, "index.html")
	inOrder(t, page, "PASS", "but 3 of 8 guarantees could not be checked", "An acknowledged write is never lost", "NOT CHECKED", "No power loss of all nodes", "--mode root --nemesis power-loss-all",
		"Reads are linearizable", "HELD", "1 partition-leader", "keeps its Lease", "NOT CHECKED", "make holders", "The longest outage", "All checks", "Checkers")
	for _, code := range []string{"A1", "D5", "D1"} {
		assert.Equal(t, 1, strings.Count(page, ">"+code+"<"), "%s has one result", code)
	}
	assert.NotContains(t, page, "ever acted as the holder", "no elector ran")

	r, err := ReadResults(dir)
	require.NoError(t, err)
	for _, result := range r.Results {
		if result.Checker == "list" {
			assert.Contains(t, result.Unseen, "D1")
		} else if result.Verdict == check.Unseen {
			assert.Empty(t, result.Note, result.Checker)
		}
	}
}

func TestUnknownOutcomesAreCheckedOnlyIfANodeReportedOne(t *testing.T) {
	h := firstRun(t)
	verdict := judged(h)
	h.Operations = slices.DeleteFunc(h.Operations, func(op history.Operation) bool { return op.Outcome == history.Info })
	assert.Equal(t, notChecked, guarantee(t, summarize(h, verdict, Run{}), "unknown outcome").Status)
}

func TestAnInvalidRunProvesNoGuarantee(t *testing.T) {
	h := firstRun(t)
	r := summarize(h, check.Judge(h, check.Options{Own: []string{"jepsen"}, MinAcked: 1e6}), Run{})
	require.Equal(t, check.Invalid, r.Verdict)
	for _, g := range r.Guarantees {
		assert.Equal(t, notChecked, g.Status, g.Text)
	}
	assert.Equal(t, notChecked, r.status("V1"))
}

func TestNothingHoldsWithoutProof(t *testing.T) {
	h := firstRun(t)
	verdict := judged(h)
	verdict.Results = append(verdict.Results, check.Result{Checker: "nodes", Judges: []string{"log"}, Verdict: check.Pass})
	r := summarize(h, verdict, Run{})
	assert.Equal(t, notChecked, r.status("log"), "no log was read")

	verdict.Results[0].Findings = []check.Finding{{Guarantee: "linear", Verdict: check.Unknown, Sentence: "porcupine timed out"}}
	assert.Equal(t, notChecked, guarantee(t, summarize(h, verdict, Run{}), "Reads are linearizable").Status)

	verdict = judged(h)
	h.Windows = nil
	results := summarize(h, verdict, Run{}).Results
	assert.Equal(t, check.Unseen, results[slices.IndexFunc(results, func(r check.Result) bool { return r.Checker == "liveness" })].Verdict)
}

func TestANodeThatStaysDownIsNoDivergence(t *testing.T) {
	h := firstRun(t)
	h.Samples = append(h.Samples, history.Event{Node: "n1", Time: h.End, Sample: &history.Sample{Final: true, Error: "connection refused"}})
	r := summarize(h, judged(h), Run{})
	assert.Equal(t, broken, guarantee(t, r, "serves again").Status)
	assert.Equal(t, held, r.status("D4"))
}

func TestEveryViolationIsAtTheTop(t *testing.T) {
	h := firstRun(t)
	for _, p := range promises {
		verdict := judged(h)
		verdict.Results[0].Findings = []check.Finding{{Guarantee: p.Code, Verdict: check.Broken, Sentence: "what happened"}}
		r := summarize(h, verdict, Run{})
		assert.Equal(t, Guarantee{Text: r.Guarantees[0].Text, Status: broken, Evidence: "what happened"}, r.Guarantees[0], p.Code)
		assert.NotEmpty(t, r.Guarantees[0].Text, p.Code)
		assert.NotEqual(t, broken, r.Guarantees[1].Status, p.Code)
		assert.Equal(t, broken, r.status(p.Code))
	}
}

func TestFloodsAndNodeFailuresAreSeparateGuarantees(t *testing.T) {
	fault := func(kind, family string, start int64) history.Window {
		return history.Window{Kind: kind, Start: start * second, Stop: (start + 10) * second, Fault: history.Fault{Name: "fault", Family: family, Effect: "slow"}}
	}
	kill, flood, outage := fault("leader-killed", "kill", 10), fault("flood-lists", "load", 30), fault("all-killed", "kill", 10)
	omitted := 0
	// statuses checks a run of 60 s in which one holder renews at 1 s, and loses its Lease at lostAt seconds unless that is 0.
	statuses := func(lostAt int64, windows ...history.Window) [2]string {
		tenure := &history.Tenure{Key: "a", Holder: "a", Duration: 15 * second, Reason: history.Lost}
		h := &history.History{End: 60 * second, Windows: windows, Tenures: []history.Event{{Type: history.Lead, Time: second, Tenure: tenure}}}
		h.Operations = []history.Operation{{F: history.Update, Request: &history.Request{Key: "a"}, Outcome: history.OK, Invoked: second, Returned: second}}
		if lostAt > 0 {
			h.Tenures = append(h.Tenures, history.Event{Type: history.Yield, Time: lostAt * second, Tenure: tenure})
		}
		verdict := check.JudgeHolders(h, check.HoldersOptions{Electors: 1})
		verdict.Results[0].More = omitted
		r := summarize(h, verdict, Run{})
		return [2]string{guarantee(t, r, "one node fails").Status, guarantee(t, r, "floods").Status}
	}
	assert.Equal(t, [2]string{notChecked, notChecked}, statuses(0, outage))
	assert.Equal(t, [2]string{held, notChecked}, statuses(0, kill))
	assert.Equal(t, [2]string{notChecked, held}, statuses(0, flood))
	assert.Equal(t, [2]string{broken, held}, statuses(15, kill, flood))
	assert.Equal(t, [2]string{broken, held}, statuses(25, kill, flood), "after the kill has ended")
	assert.Equal(t, [2]string{held, broken}, statuses(35, kill, flood))
	assert.Equal(t, [2]string{held, broken}, statuses(45, kill, flood), "after the flood has ended")
	omitted = 1
	assert.Equal(t, [2]string{broken, notChecked}, statuses(15, kill, flood), "the omitted loss may be of the flood")
}
