package sim

import (
	"time"

	"github.com/leasehold/leasehold/jepsen/check"
)

// Names of counts in a bubble's report. The checkers count the elections, and judge adds the others.
const (
	countElections = "elections"
	countRestarts  = "restarts"
	countSnapshots = "snapshots"
)

// longEnough is the duration from which a bubble must have faults, and operations for each guarantee that every such bubble shows.
const longEnough = 5 * time.Minute

// judge judges the history of a bubble.
func (p plan) judge(bed outcome) check.Report {
	var need []string
	if p.duration >= longEnough {
		need = []string{"hash.D4", "list.D1", "watch.W3", "watch.W6"}
	}
	report := check.Judge(bed.history, check.Options{
		MinOperations: int(p.rate * p.duration.Seconds() / 4),
		MinAcked:      int(p.rate * p.duration.Seconds() / 40),
		NeedFaults:    p.duration >= longEnough,
		Need:          need,
		// Logs, snapshots and histories are tiny here. If all nodes lose the revisions that watches need to resume, some unanswered writes
		// stay unknown: those whose objects did not exist, or were gone at the next read.
		MaxOpen:     0.03,
		MayMiss:     true,
		NeedStreams: true,
		Nodes:       bed.nodes,
		// Many more faults overlap in a simulation than with real processes. A follower whose packets are late just after an election can
		// cause several more elections.
		Recovery: 30 * time.Second,
		// Porcupine would show the same as the order of versions, and speed matters here.
		LinearOperations: -1,
	})
	report.Counts[countRestarts], report.Counts[countSnapshots] = bed.starts-p.nodes, bed.snapshots
	processes := check.Result{Checker: "processes", Judges: []string{"D5"}, Verdict: check.Pass, Checked: bed.starts}
	broke := func(sentence string) {
		processes.Verdict = check.Broken
		processes.Findings = append(processes.Findings, check.Finding{Guarantee: "D5", Verdict: check.Broken, Sentence: sentence, Time: bed.history.End})
	}
	for _, exit := range bed.exits {
		broke(exit + ", although its disk had no fault")
	}
	if bed.unhealed != nil {
		broke(bed.unhealed.Error())
	}
	report.Results = append(report.Results, processes)
	report.Sum()
	return report
}
