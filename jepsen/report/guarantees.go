package report

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/history"
	"github.com/leasehold/leasehold/jepsen/internal/english"
)

// Guarantee is what a run shows about one guarantee.
type Guarantee struct {
	Text     string `json:"text"`
	Status   string `json:"status"`            // "held", "broken" or "not checked"
	Evidence string `json:"evidence"`          // what was checked, the first violation, or what the run lacked
	Command  string `json:"command,omitempty"` // a run that has what this one lacked
}

const held, broken, notChecked = "held", "broken", "not checked"

// claim is a guarantee of the README. It counts as checked only if the run had a fault that could break it.
type claim struct {
	text string
	// A violation of any of codes or related breaks the claim. The checks in codes need the fault, and the first one must have run.
	codes, related string
	fault          string                    // names the faults for which canBreak is true
	canBreak       func(history.Window) bool // is called only for faults that had a visible effect
	unit, command  string                    // a key of exposure's result; a command that checks the claim
}

var claims = []claim{
	{"An acknowledged write is never lost, even if all nodes lose power.", "D1 D2 W11", "",
		"power loss of all nodes", faultIs("power-loss-all"), "acknowledged write", "sudo bin/jepsen run --mode root --nemesis power-loss-all"},
	{"Reads are linearizable on every node.", "O5 O7 L1 D3", "O1 O2 O3 O4 O6 L2 L3 L4 L5",
		"pause or partition between nodes", func(w history.Window) bool { return faultIs("partition", "pause")(w) && w.Kind != "partition-client" }, "read", "make jepsen"},
	{"resourceVersions only rise.", "V3 V2 V4", "V1 V5",
		"kill, restart or power loss", faultIs("kill", "power-loss-one", "power-loss-all"), "acknowledged write", "make jepsen"},
	{"A watch can resume on any node without a gap.", "W6", "W1 W2 W3 W4 W5 W7 W8 W9 W10",
		"kill, restart, power loss or partition", faultIs("kill", "power-loss-one", "power-loss-all", "partition"), "watch event", "make jepsen"},
	{"A write with an unknown outcome is reported as such.", "A3 A1 A2 A4", "", "fault", anyFault, "timeout response", "make jepsen"},
	{"A healthy holder keeps its Lease when one node fails.", "H1 H2", "",
		"single-node failure", func(w history.Window) bool { return w.Family != "load" && w.Kind != "all-killed" }, "acknowledged write", "make holders"},
	{"A healthy holder keeps its Lease while another user floods the cluster.", "H1", "", "flood", faultIs("load"), "acknowledged write", "make holders"},
	{"The cluster serves again once a majority of the nodes is healthy.", "D5 I1", "", "fault", anyFault, "acknowledged write", "make jepsen"},
}

func anyFault(history.Window) bool { return true }

// faultIs matches the faults of some kinds or families.
func faultIs(names ...string) func(history.Window) bool {
	return func(w history.Window) bool { return slices.Contains(names, w.Kind) || slices.Contains(names, w.Family) }
}

// exposure counts the operations that could have shown a violation.
func exposure(h *history.History, r *Results) map[string]int {
	n := map[string]int{"watch event": r.Events, "acknowledged write": r.Counts["writes.acked"]}
	for i := range h.Operations {
		if op := &h.Operations[i]; !history.Writes(op.F) && op.Served() {
			n["read"]++
		} else if history.Writes(op.F) && op.Answer != nil && op.Answer.Code == 504 {
			n["timeout response"]++ // without a response, the node had no chance to report a wrong outcome
		}
	}
	return n
}

// assess sets r.Guarantees, the broken ones first. It adds what the run could not check to Sentence and to Unseen.
func (r *Results) assess(h *history.History) {
	counts, violations := exposure(h, r), slices.DeleteFunc(r.Findings(), func(f check.Finding) bool { return f.Verdict != check.Broken })
	tested := make(map[string]bool) // by code; lacks the codes that belong to no claim
	var others []Guarantee
	unchecked := 0
	for _, c := range claims {
		faults := slices.DeleteFunc(slices.Clone(h.Windows), func(w history.Window) bool { return w.Error != "" || w.Effect == "" || !c.canBreak(w) })
		for _, code := range strings.Fields(c.codes) {
			tested[code] = tested[code] || len(faults) > 0 && counts[c.unit] > 0
		}
		for _, code := range strings.Fields(c.related) {
			tested[code] = true
		}
		if i := slices.IndexFunc(violations, func(f check.Finding) bool { return c.brokenBy(f, h) }); i >= 0 {
			r.Guarantees = append(r.Guarantees, Guarantee{Text: c.text, Status: broken, Evidence: violations[i].Sentence})
			continue
		}
		g := r.assessUnbroken(c, faults, counts[c.unit])
		if others = append(others, g); g.Status == notChecked {
			unchecked++
		}
	}
	for _, f := range violations {
		if _, listed := tested[f.Guarantee]; !listed {
			tested[f.Guarantee] = true
			r.Guarantees = append(r.Guarantees, Guarantee{Text: promise(f.Guarantee).Text, Status: broken, Evidence: f.Sentence})
		}
	}
	r.Guarantees = append(r.Guarantees, others...)
	if unchecked > 0 && r.Verdict == check.Pass {
		r.Sentence += fmt.Sprintf(", but %d of %d guarantees could not be checked in this run", unchecked, len(claims))
	}
	r.markUnseen(tested)
}

// brokenBy reports whether a violation breaks the claim. Two claims share H1: a lost Lease counts for the last fault that began before it.
func (c claim) brokenBy(f check.Finding, h *history.History) bool {
	afterFlood := false
	for _, w := range h.Windows {
		if w.Start <= f.Time {
			afterFlood = w.Family == "load"
		}
	}
	return slices.Contains(strings.Fields(c.codes+" "+c.related), f.Guarantee) && (f.Guarantee != "H1" || afterFlood == (c.fault == "flood"))
}

// assessUnbroken decides whether a claim without a violation held or was not checked. The faults could have broken it, and count
// operations could have shown that.
func (r *Results) assessUnbroken(c claim, faults []history.Window, count int) Guarantee {
	g, code := Guarantee{Text: c.text, Status: notChecked}, strings.Fields(c.codes)[0]
	switch {
	case !r.ran(code):
		g.Evidence, g.Command = "The run had no successful request that tests this guarantee.", c.command
	case len(faults) == 0:
		g.Evidence, g.Command = "No "+c.fault+" was injected, or none had a visible effect.", c.command
	case count == 0:
		g.Evidence, g.Command = "The run had no "+c.unit+".", c.command
	case code == "H1" && slices.ContainsFunc(r.Results, func(c check.Result) bool { return c.More > 0 }):
		g.Evidence = "Some violations were not listed because there were too many, so this guarantee may also be broken. See the table of lost Leases."
	case r.doubt() != "":
		g.Evidence = "No violation was found, but that proves nothing: " + r.doubt()
	default:
		var kinds []string
		for kind, windows := range groups(faults, kindOf) {
			kinds = append(kinds, fmt.Sprint(len(windows), " ", kind))
		}
		if len(kinds) > 4 {
			kinds = []string{english.Count(len(kinds), "kind")}
		}
		g.Status, g.Evidence = held, fmt.Sprintf("No violation in %s. The run had %s (%s) that could break this guarantee.",
			english.Count(count, c.unit), english.Count(len(faults), "fault"), strings.Join(kinds, ", "))
	}
	return g
}

// markUnseen adds each code for which tested is false to the Unseen of its checkers. A checker that has no other code loses its Pass.
func (r *Results) markUnseen(tested map[string]bool) {
	r.Results = slices.Clone(r.Results)
	for i, result := range r.Results {
		r.Results[i].Unseen = slices.DeleteFunc(slices.Clone(result.Judges), func(code string) bool {
			wasTested, listed := tested[code]
			return !slices.Contains(result.Unseen, code) && (wasTested || !listed)
		})
		if result.Verdict == check.Pass && len(r.Results[i].Unseen) == len(result.Judges) {
			r.Results[i].Verdict = check.Unseen
		}
	}
}

// ran reports whether a checker had something to check for a code. The checker linear only repeats other checks, for some objects.
func (r *Results) ran(code string) bool {
	return slices.ContainsFunc(r.Results, func(c check.Result) bool {
		return c.Checker != "linear" && c.Checked > 0 && slices.Contains(c.Judges, code) && !slices.Contains(c.Unseen, code)
	})
}

// doubt returns why the absence of a violation proves nothing, or "" if it does.
func (r *Results) doubt() string {
	for _, f := range r.Findings() {
		if f.Verdict != check.Broken {
			return f.Sentence
		}
	}
	return ""
}

// status returns the status of one check. It is valid after assess.
func (r *Results) status(code string) string {
	if slices.ContainsFunc(r.Findings(), func(f check.Finding) bool { return f.Guarantee == code && f.Verdict == check.Broken }) {
		return broken
	} else if r.ran(code) && r.doubt() == "" {
		return held
	}
	return notChecked
}
