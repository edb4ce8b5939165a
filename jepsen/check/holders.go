package check

import (
	"fmt"
	"slices"
	"time"

	"github.com/leasehold/leasehold/jepsen/history"
)

const (
	// defaultDuration is client-go's default duration of a lease. H1 is promised only to electors with that timing.
	defaultDuration = int64(15 * time.Second)
	// starved is how long the harness may stand still, in all, between an elector's last renewal and its loss. The electors and the network
	// run in the harness's process, so after a longer time the loss proves nothing.
	starved = int64(2 * time.Second)
	// rollingRestart is the kind of fault that names all nodes, but excuses no loss: only one is down at a time.
	rollingRestart = "all-restarted"
	// allKilled is the kind of fault after which clients only have to recover. Its losses are counted, but not judged.
	allKilled = "all-killed"
)

// HoldersOptions describe a run of the workload holders where the history does not.
type HoldersOptions struct {
	Electors int      // how many ran
	Nodes    []string // all nodes
	Kinds    []string // of the faults that the run was meant to have
	// Balanced means that each call names its node, so that the history shows whether a fault met any elector.
	Balanced bool
	Stalls   []Stall
	// Contenders means that callbacks of leaselock.Lead competed for further Leases.
	Contenders bool
}

// Stall is a time in which the harness's process did not run, in nanoseconds on the history's clock.
type Stall struct{ End, Length int64 }

// JudgeHolders judges a history of electors that have no rivals: none with client-go's default timing may lose its Lease while at most one
// node is faulty (H1). It also judges the nodes' hashes, and counts the losses at all timings. The electors' writes carry no IDs, so no
// other checker applies.
func JudgeHolders(h *history.History, o HoldersOptions) Report {
	l, _ := buildLog(&history.History{Windows: h.Windows, Samples: h.Samples, End: h.End}, Options{Nodes: o.Nodes}.withDefaults())
	j := &holdersJudge{reporter: l.reporter("holders", "H1"), HoldersOptions: o, holders: holdersOf(h)}
	report := Report{Counts: counts(l), Losses: j.tabulate()}
	for _, e := range j.holders {
		if e.promised {
			report.Counts["holders"]++
			report.Counts["writes.acked"] += len(e.renewals)
			j.judgeLosses(e)
		}
	}
	report.Counts["operations"] = len(h.Operations)
	for i := range h.Operations {
		report.Counts["operations."+string(h.Operations[i].Outcome)]++
	}
	j.judgeRun(report.Counts["holders"])
	report.Results = []Result{j.done(), judgeHashes(l)}
	if o.Contenders {
		report.Results = append(report.Results, judgeContenders(l.reporter("contenders", "E2"), h.Tenures))
	}
	report.Sum()
	return report
}

type holdersJudge struct {
	*reporter
	HoldersOptions
	holders []*holder
}

// holder is what a history says about one elector that has held its Lease.
type holder struct {
	name, key string
	promised  bool                 // it has client-go's default timing
	tenures   []*history.Event     // its Lead and Yield lines
	calls     []*history.Operation // in order
	renewals  []int64              // when its writes were acknowledged
}

func holdersOf(h *history.History) (all []*holder) {
	byKey := make(map[string]*holder)
	for i := range h.Tenures {
		t := h.Tenures[i].Tenure
		if t == nil || t.Token != 0 {
			continue
		}
		if byKey[t.Key] == nil {
			byKey[t.Key] = &holder{name: t.Holder, key: t.Key, promised: t.Duration >= defaultDuration}
			all = append(all, byKey[t.Key])
		}
		byKey[t.Key].tenures = append(byKey[t.Key].tenures, &h.Tenures[i])
	}
	for i := range h.Operations {
		op := &h.Operations[i]
		if e := byKey[op.Request.Key]; e != nil {
			e.calls = append(e.calls, op)
			if op.Outcome == history.OK && history.Writes(op.F) {
				e.renewals = append(e.renewals, op.Returned)
			}
		}
	}
	return all
}

// losses returns the lines in which the elector lost its Lease.
func (e *holder) losses() []*history.Event {
	return slices.DeleteFunc(slices.Clone(e.tenures), func(t *history.Event) bool { return t.Type != history.Yield || t.Tenure.Reason == history.Resigned })
}

func (e *holder) holdsAt(t int64) bool {
	last := lastBefore(e.tenures, func(line *history.Event) bool { return line.Time > t })
	return last != nil && last.Type == history.Lead
}

// callAt returns the last call that began at a time or before, or nil.
func (e *holder) callAt(t int64) *history.Operation {
	return lastBefore(e.calls, func(op *history.Operation) bool { return op.Invoked > t })
}

func (j *holdersJudge) judgeLosses(e *holder) {
	j.result.Checked += len(e.renewals)
	for _, loss := range e.losses() {
		renewed := lastBefore(e.renewals, func(t int64) bool { return t > loss.Time })
		if w := j.turnAt(loss.Time); j.faultyNodes(renewed, loss.Time) > 1 || w != nil && w.Kind == allKilled {
			continue
		}
		proof := between(renewed, loss.Time, loss.Index).about(e.key)
		for _, op := range e.calls {
			if op.Settled >= renewed && op.Invoked <= loss.Time {
				proof.lines = append(proof.lines, op.Index)
			}
		}
		sentence := fmt.Sprintf("%s lost its Lease at %s, %s after its last renewal", e.name, seconds(loss.Time), length(loss.Time-renewed))
		if w := j.turnAt(loss.Time); w != nil && w.Stop < renewed {
			sentence += ", following the fault " + w.Name
		}
		if stalled := j.stalled(renewed, loss.Time); stalled >= starved {
			j.note(Invalid, "H1", proof, "the harness process itself stalled for %s, so this lost Lease does not count as a violation: %s", length(stalled), sentence)
		} else {
			j.broke("H1", proof, "%s", sentence)
		}
	}
}

// faultyNodes counts the nodes that the faults between two times named.
func (j *holdersJudge) faultyNodes(from, to int64) int {
	var nodes []string
	for _, w := range j.faults.during(from, to) {
		if w.Kind != rollingRestart {
			nodes = append(nodes, w.Nodes...)
		}
	}
	slices.Sort(nodes)
	return len(slices.Compact(nodes))
}

// turnAt returns the last fault that began at a time or before, or nil. What happens until the next fault counts as its result.
func (j *holdersJudge) turnAt(t int64) *history.Window {
	return lastBefore(j.faults.during(0, t), func(*history.Window) bool { return false })
}

// stalled returns how long the harness stood still between two times.
func (j *holdersJudge) stalled(from, to int64) (sum int64) {
	for _, s := range j.Stalls {
		sum += max(0, min(s.End, to)-max(s.End-s.Length, from))
	}
	return sum
}

// judgeRun judges that the run shows something: all electors held their Leases, and most faults of each kind put them to the test.
func (j *holdersJudge) judgeRun(promised int) {
	if len(j.holders) < j.Electors {
		j.invalid("only %d of %d electors acquired their Leases; a valid test needs all of them", len(j.holders), j.Electors)
	} else if promised == 0 {
		j.invalid("no elector used client-go's default timing; a valid test needs at least one that does")
	} else if j.result.Checked == 0 {
		j.invalid("there was nothing to check: no leader election client that uses client-go's default timing renewed its Lease")
	}
	for _, kind := range j.Kinds {
		all, idle, reason := 0, 0, "no such fault was injected"
		for i := range j.h.Windows {
			if w := &j.h.Windows[i]; w.Kind == kind {
				all++
				if why := j.whyIdle(w); why != "" {
					idle, reason = idle+1, w.Name+" "+why
				}
			}
		}
		if 2*idle >= all {
			j.invalid("too few faults tested the Lease holders: only %d of the %d faults of kind %s had the intended effect (for example, %s)", all-idle, all, kind, reason)
		}
	}
}

// whyIdle returns why a fault did not test the electors, or "" if it did.
func (j *holdersJudge) whyIdle(w *history.Window) string {
	holding, met := 0, !j.Balanced
	for _, e := range j.holders {
		if e.holdsAt(w.Start) {
			holding++
		}
		if op := e.callAt(w.Start); e.promised && op != nil && w.Touches(op.Node) {
			met = true
		}
	}
	switch {
	case w.Error != "":
		return "failed: " + w.Error
	case w.Effect == "":
		return "had no visible effect"
	case holding < j.Electors:
		return fmt.Sprintf("started while only %d of %d electors held their Leases", holding, j.Electors)
	case !met:
		return "hit a node to which no leader-election client with client-go's default timing was connected"
	}
	return ""
}

// tabulate counts losses and gaps for each kind of fault, in the order of their first turns.
func (j *holdersJudge) tabulate() (table Losses) {
	turns := append([]history.Window{{Kind: noFault}}, j.h.Windows...)
	for i := range turns {
		w, end := &turns[i], int64(history.Never)
		if i+1 < len(turns) {
			end = turns[i+1].Start
		}
		at := slices.IndexFunc(table, func(row Loss) bool { return row.Fault == w.Kind })
		if at < 0 {
			at, table = len(table), append(table, Loss{Fault: w.Kind})
		}
		row := &table[at]
		row.Stalled += j.stalled(w.Start, end)
		tested := i == 0 || j.whyIdle(w) == ""
		if tested {
			row.Times++
		} else {
			row.Idle++
		}
		for _, e := range j.holders {
			tally := &row.Tight
			if e.promised {
				tally = &row.Default
			}
			tally.add(e, w.Start, end)
		}
	}
	return table
}

// add counts what happened to an elector from one time until before another. A gap counts when it ends: with a renewal, or with the
// elector's last call.
func (t *Tally) add(e *holder, from, to int64) {
	lost := len(slices.DeleteFunc(e.losses(), func(loss *history.Event) bool { return loss.Time < from || loss.Time >= to }))
	t.Electors, t.Deposed, t.Losses = t.Electors+1, t.Deposed+min(lost, 1), t.Losses+lost
	times := e.renewals
	if last := e.callAt(history.Never); last != nil && last.Outcome != history.OK && last.Settled != history.Never {
		times = append(slices.Clip(times), last.Settled)
	}
	first, _ := slices.BinarySearch(times, from)
	for i := max(first, 1); i < len(times) && times[i] < to; i++ {
		t.Gap = max(t.Gap, times[i]-times[i-1])
	}
}
