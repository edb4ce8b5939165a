package check

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/jepsen/history"
	"github.com/leasehold/leasehold/jepsen/internal/english"
)

// Judge judges a history by all guarantees. It does not modify the history.
func Judge(h *history.History, options Options) Report {
	options = options.withDefaults()
	l, versions := buildLog(h, options)
	report := Report{Results: []Result{versions}, Counts: counts(l)}
	for _, judge := range []func(*log) Result{judgeWrites, judgeLinearizability, judgeLists, judgeWatches, judgeAppends} {
		report.Results = append(report.Results, judge(l))
	}
	report.Results = append(report.Results, judgeUncertain(l, reportedKeys(report.Results)))
	reported := reportedKeys(report.Results)
	for _, judge := range []func(*log) Result{judgeElections, judgeTenures, judgeCoordination, judgeHashes, judgeIdentities, judgeLiveness, judgeHeartbeats} {
		report.Results = append(report.Results, judge(l))
	}
	if options.NodeLogs != nil {
		report.Results = append(report.Results, judgeHolderLog(l))
	}
	report.Results = append(report.Results, judgeValidity(l, report))
	if options.LinearOperations > 0 {
		report.Results = append(report.Results, judgeLinear(l, reported))
	}
	report.Sum()
	return report
}

// reportedKeys returns the keys of the objects with findings. D5 does not count, because it is ignored on a machine that was too busy.
func reportedKeys(results []Result) map[string]bool {
	reported := make(map[string]bool)
	for _, result := range results {
		for _, f := range result.Findings {
			for _, key := range f.Keys {
				reported[key] = reported[key] || f.Guarantee != "D5"
			}
		}
	}
	return reported
}

// Sum sets the verdict and the sentence from the results. Call it again after adding a result.
func (r *Report) Sum() {
	r.Verdict = Pass
	for i := range r.Results {
		r.Verdict = Worse(r.Verdict, r.Results[i].Verdict)
	}
	checker, first := r.First()
	switch {
	case first != nil:
		r.Sentence = checker + "." + first.Guarantee + ": " + first.Sentence
	case r.Verdict != Pass:
		r.Sentence = "the verdict is " + string(r.Verdict)
	default:
		r.Sentence = r.summary()
	}
}

// First returns the most important finding and the name of its checker.
func (r *Report) First() (checker string, first *Finding) {
	for i := range r.Results {
		for j := range r.Results[i].Findings {
			f := &r.Results[i].Findings[j]
			if f.Verdict == r.Verdict && (first == nil || urgency(*f, *first) < 0) {
				checker, first = r.Results[i].Checker, f
			}
		}
	}
	return checker, first
}

// Findings returns the findings of all checkers, the most important first.
func (r *Report) Findings() []Finding {
	var all []Finding
	for i := range r.Results {
		all = append(all, r.Results[i].Findings...)
	}
	slices.SortStableFunc(all, urgency)
	return all
}

// urgency compares findings by verdict, worst first, then by gravity, then by time.
func urgency(a, b Finding) int {
	return cmp.Or(cmp.Compare(slices.Index(verdicts, b.Verdict), slices.Index(verdicts, a.Verdict)), cmp.Compare(gravity(&a), gravity(&b)), cmp.Compare(a.Time, b.Time))
}

// gravity ranks guarantees. Lost data and failed processes come first, because they often explain the other findings.
func gravity(f *Finding) int {
	switch f.Guarantee {
	case "D1", "D2", "W11", "log":
		return 0
	case "V2", "A1", "A2", "A3":
		return 1
	}
	return 2
}

func (r *Report) summary() string {
	c := r.Counts
	sentence := fmt.Sprintf("no guarantee was broken in %s successful operations (%s acknowledged writes) and %s watch events",
		english.Number(c["operations.ok"]), english.Number(c["writes.acked"]), english.Number(c["events"]))
	if c["holders"] > 0 {
		sentence = fmt.Sprintf("no Lease was lost by %s with client-go's default timing (%s renewals)", english.Count(c["holders"], "elector"), english.Number(c["writes.acked"]))
	}
	if c["hand-overs"] > 0 {
		sentence = fmt.Sprintf("no two commands held the same lock at once in %s (%s of them without a fault), and %s", english.Count(c["hand-overs"], "lock handover"), english.Number(c["hand-overs.clean"]), sentence)
	}
	if c["faults"] > 0 {
		sentence += fmt.Sprintf(" under %s of %s", english.Count(c["faults"], "fault"), english.Count(c["faults.kinds"], "kind"))
	}
	return sentence + " with " + english.Count(c["elections"], "Raft election")
}

// counts returns the figures of a history for Report.Counts.
func counts(l *log) map[string]int {
	c := map[string]int{
		"operations": len(l.ops), "streams": len(l.h.Streams), "revisions": len(l.entries), "objects": len(l.objects),
		"writes.open": l.undecided, "elections": l.h.Elections(),
		"operations.ok": 0, "operations.fail": 0, "operations.info": 0, "writes.acked": 0, "expired": 0, "faults.kinds": 0,
	}
	for _, op := range l.ops {
		c["operations."+string(op.Outcome)]++
		if op.Outcome == history.OK && history.Writes(op.F) {
			c["writes.acked"]++
		} else if op.Refusal() == 410 {
			c["expired"]++
		}
	}
	for _, s := range l.h.Streams {
		c["events"] += len(s.Changes)
		if s.Answer != nil && s.Answer.Code == 410 || len(s.Changes) > 0 && s.Changes[len(s.Changes)-1].Code == 410 {
			c["expired"]++
		}
	}
	for _, w := range l.h.Windows {
		if w.Error == "" {
			c["faults"]++
			if c["faults."+w.Kind]++; c["faults."+w.Kind] == 1 {
				c["faults.kinds"]++
			}
		}
	}
	return c
}
