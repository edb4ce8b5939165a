package check

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// kept is the most findings about one guarantee that a checker keeps while it runs.
const kept = 1024

// reporter collects the findings of one checker.
type reporter struct {
	*log
	result   Result
	found    map[string]int // findings by guarantee
	untested []string       // the guarantees by which nothing was judged yet; nil if the checker counts only the total
	begun    time.Time
}

func (l *log) reporter(checker string, judges ...string) *reporter {
	return &reporter{log: l, begun: time.Now(), found: make(map[string]int), result: Result{Checker: checker, Judges: judges, Verdict: Pass}}
}

// tested records that something was judged by guarantees. A checker that calls it for one guarantee must call it for all.
func (r *reporter) tested(guarantees ...string) { r.testedIf(true, guarantees...) }

func (r *reporter) testedIf(condition bool, guarantees ...string) {
	if r.untested == nil {
		r.untested = slices.Clone(r.result.Judges)
	}
	if condition {
		r.untested = slices.DeleteFunc(r.untested, func(g string) bool { return slices.Contains(guarantees, g) })
	}
}

// count counts one operation that was judged by a guarantee.
func (r *reporter) count(guarantee string) {
	r.result.Checked++
	r.tested(guarantee)
}

// broke reports a broken guarantee.
func (r *reporter) broke(guarantee string, e evidence, format string, values ...any) {
	r.note(Broken, guarantee, e, format, values...)
}

func (r *reporter) note(verdict Verdict, guarantee string, e evidence, format string, values ...any) {
	r.result.Verdict = Worse(r.result.Verdict, verdict)
	if r.found[guarantee]++; r.found[guarantee] > kept {
		return
	}
	faults := r.faults.names(e.from, e.to)
	sentence := fmt.Sprintf(format, values...)
	if len(faults) > 0 {
		sentence += " (injected faults: " + joinFaults(faults) + ")"
	}
	r.result.Findings = append(r.result.Findings, Finding{Guarantee: guarantee, Verdict: verdict, Sentence: sentence, Time: e.to, Lines: e.lines, Keys: e.keys, Faults: faults})
}

// done returns the result, with the earliest findings about each guarantee.
func (r *reporter) done() Result {
	slices.SortStableFunc(r.result.Findings, func(a, b Finding) int { return cmp.Compare(a.Time, b.Time) })
	listed := make(map[string]int)
	r.result.Findings = slices.DeleteFunc(r.result.Findings, func(f Finding) bool {
		listed[f.Guarantee]++
		return listed[f.Guarantee] > r.options.Findings
	})
	for _, n := range r.found {
		r.result.More += n - min(n, kept, r.options.Findings)
	}
	r.result.Unseen = r.untested
	if r.result.Checked == 0 {
		r.result.Unseen = r.result.Judges
	}
	if r.result.Checked == 0 && r.result.Verdict == Pass {
		r.result.Verdict, r.result.Note = Unseen, ""
	}
	r.result.Seconds = time.Since(r.begun).Seconds()
	return r.result
}

// joinFaults joins the names of up to four faults, and counts the others.
func joinFaults(faults []string) string {
	const most = 4
	if n := len(faults); n > most {
		return strings.Join(faults[:most], ", ") + fmt.Sprintf(" and %d more faults", n-most)
	}
	return strings.Join(faults, " and ")
}

var verdicts = []Verdict{Unseen, Pass, Invalid, Unknown, Broken}

// Worse returns the worse of two verdicts.
func Worse(a, b Verdict) Verdict {
	if slices.Index(verdicts, a) >= slices.Index(verdicts, b) {
		return a
	}
	return b
}
