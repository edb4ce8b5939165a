package report

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/history"
)

// step is one event that a finding concerns, as the page and its picture show it.
type step struct {
	Number   int   // by time, from 1; 0 for steps that only give context
	Line     int64 // of history.jsonl
	From, To int64 // To is history.Never if it has no end on record
	Client   string
	Node     string
	What     string
	Answer   string
	Short    string
	Class    string // read, write, event, stream, sample, tenure
	Outcome  history.Type
	Decisive bool
}

// distance returns how far from a time a step began.
func (s step) distance(t int64) int64 { return max(s.From-t, t-s.From) }

const (
	mostAround  = 12 // shown for a finding that names no lines
	mostSteps   = 40 // shown for a finding that names lines
	mostContext = 30 // operations shown beside them
)

// steps returns what happened in the lines of a finding, by time. The first line is the decisive one.
func steps(h *history.History, f *check.Finding) []step {
	lines := f.Lines[:min(len(f.Lines), mostSteps)]
	all := slices.Collect(maps.Values(find(h, func(line int64) bool { return slices.Contains(lines, line) })))
	for i := range all {
		all[i].Decisive = all[i].Line == lines[0]
	}
	return numbered(all)
}

// numbered sorts steps by time, and numbers them.
func numbered(all []step) []step {
	slices.SortFunc(all, func(a, b step) int { return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.Line, b.Line)) })
	for i := range all {
		all[i].Number = i + 1
	}
	return all
}

// nearby returns the operations between two times that are nearest to a finding, except those of some lines. If the finding names objects,
// it returns only theirs.
func nearby(h *history.History, f *check.Finding, from, to int64, except map[int64]bool, most int) []step {
	var near []step
	for i := range h.Operations {
		op := &h.Operations[i]
		if op.Invoked <= to && op.Settled >= from && !except[op.Index] && (len(f.Keys) == 0 || slices.Contains(f.Keys, op.Request.Key)) {
			near = append(near, operationStep(op))
		}
	}
	slices.SortStableFunc(near, func(a, b step) int { return cmp.Compare(a.distance(f.Time), b.distance(f.Time)) })
	return near[:min(len(near), most)]
}

// find returns the steps of the wanted lines.
func find(h *history.History, wanted func(int64) bool) map[int64]step {
	found := make(map[int64]step)
	for i := range h.Operations {
		if wanted(h.Operations[i].Index) {
			found[h.Operations[i].Index] = operationStep(&h.Operations[i])
		}
	}
	for i := range h.Streams {
		s := &h.Streams[i]
		if wanted(s.Index) {
			found[s.Index] = step{Line: s.Index, From: s.Invoked, To: s.Ended, Client: s.Process, Node: s.Node, What: describeRequest(history.Watch, s.Request),
				Answer: describeStream(s), Short: "watch", Class: "stream", Outcome: s.Outcome}
		}
		for j := range s.Changes {
			if c := &s.Changes[j]; wanted(c.Index) {
				found[c.Index] = step{Line: c.Index, From: c.Time, To: c.Time, Client: s.Process, Node: s.Node, What: "receives the watch event " + describeEvent(c.Change),
					Short: eventLabel(c.Change), Class: "event", Outcome: history.Seen}
			}
		}
	}
	for i := range h.Samples {
		if e := &h.Samples[i]; wanted(e.Index) && e.Sample != nil {
			found[e.Index] = step{Line: e.Index, From: e.Time, To: e.Time, Client: e.Process, Node: e.Node, What: "node status: " + describeSample(e.Sample), Short: "status",
				Class: "sample", Outcome: history.Probe}
		}
	}
	for i := range h.Tenures {
		if e := &h.Tenures[i]; wanted(e.Index) && e.Tenure != nil {
			found[e.Index] = tenureStep(h, i)
		}
	}
	for i := range h.Standings {
		if e := &h.Standings[i]; wanted(e.Index) && e.Standing != nil {
			found[e.Index] = standingStep(e)
		}
	}
	for i := range h.Censuses {
		if e := &h.Censuses[i]; wanted(e.Index) && e.Census != nil {
			found[e.Index] = step{Line: e.Index, From: e.Time, To: e.Time, Client: e.Process, What: "lists identity Leases: " + counted(e.Census), Short: "identity Leases",
				Class: "sample", Outcome: history.Count}
		}
	}
	for i := range h.Windows {
		if w := &h.Windows[i]; wanted(w.Index) {
			found[w.Index] = step{Line: w.Index, From: w.Start, To: w.Stop, Client: "nemesis", What: describeFault(w), Short: w.Name, Class: "fault", Outcome: history.Start}
		}
	}
	return found
}

// tenureStep describes an elector's belief. A Lead lasts until the Yield that follows it.
func tenureStep(h *history.History, i int) step {
	e := &h.Tenures[i]
	when := cmp.Or(e.Tenure.At, e.Time)
	s := step{Line: e.Index, From: when, To: when, Client: e.Process, What: "believes that it holds " + e.Tenure.Key, Short: "holds " + e.Tenure.Key, Class: "tenure", Outcome: e.Type}
	if e.Type == history.Yield {
		s.What, s.Short = "no longer believes that it holds "+e.Tenure.Key, "stops leading"
	} else {
		s.To, s.Answer = history.Never, "until the end of the run"
		for j := i + 1; j < len(h.Tenures); j++ {
			if next := &h.Tenures[j]; next.Process == e.Process && next.Tenure != nil && next.Tenure.Key == e.Tenure.Key && next.Type == history.Yield {
				s.To = max(cmp.Or(next.Tenure.At, next.Time), when)
				s.Answer = "until it stops leading"
				break
			}
		}
	}
	switch {
	case e.Tenure.Disturb:
		s.What += " (the harness sometimes paused this client or skewed its clock)"
	case e.Tenure.Cut:
		s.What += " (the harness sometimes disconnected this client)"
	}
	return s
}

// standingStep describes a Stand or Leave of a candidate.
func standingStep(e *history.Event) step {
	when := cmp.Or(e.Standing.At, e.Time)
	s := step{Line: e.Index, From: when, To: when, Client: e.Process, What: "is a candidate for " + e.Standing.Key, Short: "candidate", Class: "tenure", Outcome: e.Type}
	if e.Type == history.Leave {
		s.What, s.Short = "is no longer a candidate for "+e.Standing.Key, "leaves"
	}
	s.What += ", with emulation version " + e.Standing.Emulation + " and binary version " + e.Standing.Binary
	return s
}

// counted describes a census.
func counted(c *history.Census) string {
	var leases []string
	for _, lease := range c.Leases {
		leases = append(leases, fmt.Sprintf("%s renewed at revision %d", lease.Name, lease.Revision))
	}
	return fmt.Sprintf("%d Leases at revision %d: %s", len(leases), c.Revision, strings.Join(leases, ", "))
}

func operationStep(op *history.Operation) step {
	class := "read"
	if history.Writes(op.F) {
		class = "write"
	}
	return step{Line: op.Index, From: op.Invoked, To: op.Settled, Client: op.Process, Node: op.Node, What: describeRequest(op.F, op.Request),
		Answer: describeAnswer(op.Outcome, op.Answer), Short: operationLabel(op.F, op.Outcome, op.Answer), Class: class, Outcome: op.Outcome}
}
