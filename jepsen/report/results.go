package report

import (
	"cmp"
	"os"
	"time"

	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/history"
)

// ResultsFile is the name of the file with a run's Results.
const ResultsFile = "results.json"

// Results is the content of results.json.
type Results struct {
	Run Run `json:"run"`
	check.Report
	Operations int                  `json:"operations"`
	Outcomes   map[history.Type]int `json:"outcomes"`
	Events     int                  `json:"events"` // delivered by watches
	Seconds    float64              `json:"seconds"`
	Faults     []Faults             `json:"faults,omitempty"`
	Gaps       []Gap                `json:"gaps,omitempty"`
	First      *check.Finding       `json:"first,omitempty"` // the most important finding
	Guarantees []Guarantee          `json:"guarantees,omitempty"`
}

// FaultCount returns the number of faults of all kinds.
func (r Results) FaultCount() (n int) {
	for _, f := range r.Faults {
		n += f.Count
	}
	return n
}

// Faults sums up the faults of one kind.
type Faults struct {
	Kind   string `json:"kind"`
	Family string `json:"family"`
	Count  int    `json:"count"`
	Felt   int    `json:"felt"`             // with a visible effect
	Failed int    `json:"failed,omitempty"` // could not be caused
	Time   int64  `json:"time"`             // total duration in nanoseconds
	Effect string `json:"effect,omitempty"` // of the first fault that had one
	Error  string `json:"error,omitempty"`  // of the first fault that could not be caused
}

// Unfelt returns how many faults were caused and had no visible effect.
func (f Faults) Unfelt() int { return f.Count - f.Felt - f.Failed }

// summarize computes the results of a run.
func summarize(h *history.History, verdict check.Report, run Run) Results {
	r := Results{Run: run, Report: verdict, Operations: len(h.Operations), Outcomes: make(map[history.Type]int), Seconds: time.Duration(h.End).Seconds(),
		Faults: faultsByKind(h), Gaps: Gaps(h)}
	if all := verdict.Findings(); len(all) > 0 {
		r.First = &all[0]
	}
	for i := range h.Operations {
		r.Outcomes[h.Operations[i].Outcome]++
	}
	for i := range h.Streams {
		r.Events += len(h.Streams[i].Changes)
	}
	r.assess(h)
	return r
}

func faultsByKind(h *history.History) (all []Faults) {
	for kind, windows := range groups(h.Windows, kindOf) {
		f := Faults{Kind: kind, Family: familyOf(windows[0]), Count: len(windows)}
		for _, w := range windows {
			f.Time += faultEnd(&w, h.End) - w.Start
			if w.Error != "" {
				f.Failed, f.Error = f.Failed+1, cmp.Or(f.Error, w.Error)
			} else if w.Effect != "" {
				f.Felt, f.Effect = f.Felt+1, cmp.Or(f.Effect, w.Effect)
			}
		}
		all = append(all, f)
	}
	return all
}

// ReadResults reads a run's results back from its folder.
func ReadResults(dir string) (Results, error) {
	return ReadJSON[Results](os.DirFS(dir), ResultsFile)
}

// Run describes what was run, where and how.
type Run struct {
	Name     string    `json:"name"` // of its folder
	Began    time.Time `json:"began"`
	Workload string    `json:"workload"`
	Nemesis  string    `json:"nemesis"`
	Seed     uint64    `json:"seed"`
	Nodes    []string  `json:"nodes,omitempty"`
	// Mode is where the nodes ran: root, userns, proxy, url or sim. Why says why no stronger mode was possible.
	Mode string `json:"mode"`
	Why  string `json:"why,omitempty"`
	// Command repeats the run.
	Command string `json:"command,omitempty"`
	// Bug names the seeded bug, if there was one.
	Bug string `json:"bug,omitempty"`
	// Exits lists the node processes that ended although the harness had not ended them.
	Exits       []Exit      `json:"exits,omitempty"`
	Environment Environment `json:"environment"`
}

// Exit is the end of a node's process that the harness had not ended.
type Exit struct {
	Node string `json:"node"`
	At   int64  `json:"at"` // nanoseconds into the history
	What string `json:"what"`
	// Expected means that a fault explains the end, such as a failing disk. Otherwise the end is a finding.
	Expected bool     `json:"expected,omitempty"`
	Last     []string `json:"last,omitempty"` // the last lines that it printed
}

// Environment describes the software and the machine of a run.
type Environment struct {
	Commit string `json:"commit,omitempty"`
	// Dirty means that the source tree had uncommitted changes.
	Dirty   bool   `json:"dirty,omitempty"`
	Machine string `json:"machine,omitempty"` // processors and memory, never a host name
	Kernel  string `json:"kernel,omitempty"`
	CPUs    int    `json:"cpus,omitempty"`
	Go      string `json:"go,omitempty"`
	// Binary is the path of the server, and Versions holds its version output.
	Binary   string            `json:"binary,omitempty"`
	Versions map[string]string `json:"versions,omitempty"`
}
