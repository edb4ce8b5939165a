package check

import (
	"maps"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/jepsen/history"
)

// judgeValidity judges the run itself: with little traffic, or without an effect of its faults, it proves nothing.
func judgeValidity(l *log, report Report) Result {
	r := l.reporter("validity", "validity", "D5")
	acked, written := report.Counts["writes.acked"], 0
	done := make(map[string]int)
	for _, op := range l.ops {
		if history.Writes(op.F) {
			written++
		}
		for workload := range l.options.Floors {
			if strings.HasPrefix(op.Process, workload) && op.Served() {
				done[workload]++
			}
		}
	}
	r.result.Checked = len(l.h.Operations)
	if n := len(l.h.Operations); n < l.options.MinOperations {
		r.invalid("too little traffic: the run had %d operations, but at least %d are required", n, l.options.MinOperations)
	}
	if acked < l.options.MinAcked {
		r.invalid("too little traffic: the run had %d acknowledged writes, but at least %d are required", acked, l.options.MinAcked)
	}
	for _, workload := range slices.Sorted(maps.Keys(l.options.Floors)) {
		if n, least := done[workload], l.options.Floors[workload]; n < least {
			r.invalid("too little traffic: the cluster served %d operations from clients whose names start with %q, but at least %d are required", n, workload, least)
		}
	}
	if n := l.held(); n < l.options.MinHolders {
		r.invalid("leader election was not checked: clients acquired %d Leases, but at least %d are required", n, l.options.MinHolders)
	}
	r.judgeEffects()
	for _, result := range report.Results {
		for _, guarantee := range result.Unseen {
			if name := result.Checker + "." + guarantee; slices.Contains(l.options.Need, name) {
				r.invalid("the required check %s did not run: this run lacked the operations or faults that it needs", name)
			}
		}
	}
	if most := l.options.MaxOpen * float64(written); most > 0 && float64(l.undecided) > max(most, fewOpen) {
		r.note(Unknown, "validity", instant(l.h.End), "some checks were skipped because too many writes have an unknown outcome (%d of %d)", l.undecided, written)
	}
	if l.options.NeedStreams {
		r.judgeCaughtUp()
	}
	return r.done()
}

// invalid reports why the run proves nothing.
func (r *reporter) invalid(format string, values ...any) {
	r.note(Invalid, "validity", instant(r.h.End), format, values...)
}

// fewOpen is the number of writes whose outcome may stay unknown whatever MaxOpen allows.
const fewOpen = 5

// held counts the leases that some elector reported to hold.
func (l *log) held() int {
	leases := make(map[string]bool)
	for i := range l.h.Tenures {
		if e := &l.h.Tenures[i]; e.Type == history.Lead {
			leases[e.Tenure.Key] = true
		}
	}
	return len(leases)
}

// fairChance is the number of faults of one kind from which on it counts that none had an effect, if other kinds had one. A single fault
// that overlaps others may well find nothing to disturb.
const fairChance = 4

// judgeEffects judges that each kind of fault had an effect at least once, and that clients were at work during the faults.
func (r *reporter) judgeEffects() {
	if r.options.NeedFaults && len(r.h.Windows) == 0 {
		r.invalid("no fault was injected in this run")
	}
	kinds := slices.Clone(r.options.Kinds)
	count, felt, failure := make(map[string]int), make(map[string]bool), make(map[string]string) // by kind
	for _, w := range r.h.Windows {
		if !slices.Contains(kinds, w.Kind) {
			kinds = append(kinds, w.Kind)
		}
		count[w.Kind]++
		if w.Effect != "" {
			felt[w.Kind] = true
		}
		if w.Error != "" {
			failure[w.Kind] = ": " + w.Error
		}
	}
	underFault := func(op *operation) bool { return len(r.faults.during(op.Invoked, op.Settled)) > 0 }
	if len(r.h.Windows) > 0 && !slices.ContainsFunc(r.ops, underFault) {
		r.invalid("the faults tested nothing: no request was in flight during any fault")
	}
	for _, kind := range kinds {
		if len(felt) == 0 || !felt[kind] && count[kind] >= fairChance && !r.options.MayMiss {
			r.invalid("no %s fault had a visible effect (%d injected)%s", kind, count[kind], failure[kind])
		}
	}
}

// judgeCaughtUp judges that at each node the watches of everything reached the last revision. Otherwise the run is Invalid. If the node's last
// sample says that it is ready and at that revision, D5 is broken instead.
func (r *reporter) judgeCaughtUp() {
	ready := make(map[string]*history.Event) // by node, its last final sample
	for i := range r.h.Samples {
		if e := &r.h.Samples[i]; e.Sample != nil && e.Sample.Final {
			ready[e.Node] = e
		}
	}
	reached := make(map[string]uint64)
	for _, s := range r.watchesOfEverything() {
		reached[s.Node] = max(reached[s.Node], lastRevision(s))
	}
	last := uint64(0)
	for i := len(r.entries) - 1; i >= 0 && last == 0; i-- {
		if !r.entries[i].disputed {
			last = r.entries[i].Revision
		}
	}
	for _, node := range r.faults.nodes {
		if reached[node] >= last {
			continue
		}
		if e := ready[node]; e != nil && e.Sample.Ready && e.Sample.Revision >= last {
			r.broke("D5", instant(e.Time, e.Index), "watches fell behind on %s: the node is ready at revision %d, but its unfiltered watches reached only revision %d instead of %d", node, e.Sample.Revision, reached[node], last)
		} else {
			r.invalid("the history is incomplete: the unfiltered watches on %s reached only revision %d, not the final revision %d", node, reached[node], last)
		}
	}
}
