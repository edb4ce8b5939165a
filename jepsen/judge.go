package jepsen

import (
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/history"
	"github.com/leasehold/leasehold/jepsen/internal/fleet"
	"github.com/leasehold/leasehold/jepsen/ledger"
	"github.com/leasehold/leasehold/jepsen/nemesis"
	"github.com/leasehold/leasehold/jepsen/report"
	"github.com/leasehold/leasehold/jepsen/workload"
)

const (
	// leastShare is the least part of the requested operations that the store must have answered, and leastAcked the least part of these
	// that must be acknowledged writes. With less, a run shows too little. Faults stop clients for a while, and a machine may be too slow
	// for the rate, but not for most of the run.
	leastShare, leastAcked = 0.04, 0.25
	// enoughForAll is the number of requested operations from which on a workload does every kind of operation.
	enoughForAll = 1000
	// mostOpen is the largest part of the writes whose outcome may stay unknown. Usually there are none.
	mostOpen = 0.01
	// renewalsMissed is how many heartbeats in a row may be missed. With one more, the Lease expires and Kubernetes considers the node
	// dead.
	renewalsMissed = 3
)

// facts is what is known about a run besides its history.
type facts struct {
	Began time.Time `json:"began"`
	Mode  string    `json:"mode"`
	Why   string    `json:"why,omitempty"`
	Nodes []string  `json:"nodes"`
	// LeftOut are the nodes that stayed down for good, with the reasons. They need not catch up at the end.
	LeftOut map[string]string `json:"leftOut,omitempty"`
	// Publishes means that each node keeps an identity Lease.
	Publishes bool `json:"publishes,omitempty"`
	// Prefix starts the names of all namespaces that the run used. Other namespaces are not judged.
	Prefix        string             `json:"prefix"`
	Version       string             `json:"version,omitempty"`
	Command       string             `json:"command,omitempty"`
	Kinds         []string           `json:"kinds,omitempty"` // in the schedule
	Exits         []report.Exit      `json:"exits,omitempty"`
	NemesisErrors []string           `json:"troubles,omitempty"` // errors of the nemesis, such as a fault that it could not heal
	Notices       []string           `json:"notices,omitempty"`
	Overloads     []overload         `json:"starved,omitempty"`
	Harness       report.Environment `json:"harness"`
	Fleet         []fleet.Turn       `json:"fleet,omitempty"`
}

// Rejudge judges the history in a run's folder with the present checkers, and replaces the report.
func Rejudge(dir string) (Outcome, error) {
	spec, err := ReadSpec(dir)
	if err != nil {
		return Outcome{}, err
	}
	f, err := report.ReadJSON[facts](os.DirFS(dir), factsFile)
	if err != nil {
		return Outcome{}, err
	}
	h, err := readFile(dir, historyFile, history.Read)
	if err != nil {
		return Outcome{}, err
	}
	return judgeHistory(dir, spec, f, h)
}

// judgeHistory judges a history with all checkers, and writes the report into the run's folder.
func judgeHistory(dir string, spec Spec, f facts, h *history.History) (Outcome, error) {
	var verdict check.Report
	var figures ledger.Figures
	if spec.holds() {
		verdict = check.JudgeHolders(h, spec.holdersOptions(f))
		figures = measureHolders(&spec, h, verdict, f.Fleet)
	} else {
		options := spec.checkOptions(f)
		if options.Remembers { // the nodes log from their history
			options.NodeLogs = os.DirFS(filepath.Join(dir, "nodes"))
		}
		verdict = check.Judge(h, options)
		figures = measure(&spec, h, verdict)
	}
	if len(h.Windows) > 0 {
		verdict.Results = append(verdict.Results, judgeTraffic(&spec, h))
	}
	if spec.Holders.Hosts > 0 {
		verdict.Results = append(verdict.Results, fleet.Judge(f.Fleet))
	}
	logs, err := judgeLogs(dir, f, h)
	if err != nil {
		return Outcome{Dir: dir}, err
	}
	verdict.Results = append(verdict.Results, logs)
	if spec.locks() {
		more, err := addLocks(&verdict, dir, &spec, h)
		if err != nil {
			return Outcome{Dir: dir}, err
		}
		maps.Copy(figures, more)
	}
	discountOverload(verdict.Results, f.Overloads)
	verdict.Sum()
	outcome := Outcome{Dir: dir, Began: f.Began, Mode: f.Mode, Report: verdict, Coverage: nemesis.Cover(h), Figures: figures}
	err = report.WriteFile(dir, timelineFile, func(out io.Writer) error { return check.WriteTimeline(h, verdict, out) })
	return outcome, errors.Join(err, report.Write(dir, h, verdict, report.Run{
		Name: filepath.Base(dir), Began: f.Began, Workload: spec.Work(), Nemesis: strings.Join(spec.Faults(), ","),
		Seed: spec.Seed, Nodes: f.Nodes, Mode: f.Mode, Why: f.Why, Command: f.Command, Bug: spec.bug(), Exits: f.Exits, Environment: f.Harness,
	}))
}

// checkOptions returns the checkers' options for a run.
func (s *Spec) checkOptions(f facts) check.Options {
	o := check.Options{Nodes: slices.DeleteFunc(slices.Clone(f.Nodes), func(node string) bool { return f.LeftOut[node] != "" }), Kinds: f.Kinds, NeedFaults: s.Only == nil && len(s.Nemesis)+len(s.Pairs) > 0, NeedStreams: true,
		Down: len(f.LeftOut), MaxOpen: mostOpen, Own: []string{f.Prefix}, Peer: s.Remote != nil}
	o.Floors = make(map[string]int)
	expected := 0.0                             // operations, without those of elections, whose electors have their own timing
	parts, _ := workload.Parts(s.recorded()...) // the run began, so its workloads exist
	for processes, part := range parts {
		operations := s.Rate * s.Duration.Seconds() * part
		expected += operations
		o.Floors[processes] = max(1, int(operations*leastShare))
		if operations >= enoughForAll {
			o.Need = append(o.Need, shown[processes]...)
		}
	}
	o.MinOperations, o.MinAcked = int(expected*leastShare), int(expected*leastShare*leastAcked)
	if slices.Contains(s.Workloads, "election") || slices.Contains(s.Workloads, "coordinated") || slices.Contains(s.Workloads, "mixed") {
		o.MinHolders = 1
	}
	o.Heartbeat, o.HeartbeatKeys, o.HeartbeatMissed = workload.Renewal, f.Prefix+workload.Heartbeats, renewalsMissed
	if s.Remote == nil && len(o.Nodes) > 1 {
		o.Need = append(o.Need, "hash.D4")
	}
	if f.Publishes {
		o.Need = append(o.Need, "identities.I1")
	}
	o.Remembers = s.Remote == nil && len(s.Flags)+len(s.Env) == 0 // with any other setting it may forget sooner
	for _, e := range f.Exits {
		o.Ended = append(o.Ended, check.End{Node: e.Node, At: e.At})
	}
	return o
}

// shown lists the guarantees that every long run of a workload can show, by the prefix of its processes' names.
var shown = map[string][]string{
	"register-":  {"register.V3", "register.O5", "register.O7", "list.D1"},
	"list-":      {"list.L1", "list.L2", "list.L3", "list.L4", "list.L5", "list.D1"},
	"watch-":     {"watch.W3", "watch.W5", "watch.W6", "watch.W8"},
	"append-":    {"append.O3"},
	"heartbeat-": {"heartbeat.D5"},
}

// bug returns the name of the bug that is seeded into the server, or "".
func (s *Spec) bug() string {
	for _, setting := range s.Env {
		if name, ok := strings.CutPrefix(setting, BugVariable+"="); ok {
			return name
		}
	}
	return ""
}

// judgeLogs judges the nodes' logs, and the problems that are not in the history.
func judgeLogs(dir string, f facts, h *history.History) (check.Result, error) {
	result := check.Result{Checker: "nodes", Judges: []string{"log"}, Verdict: check.Pass}
	for _, node := range f.Nodes {
		findings, err := readFile(filepath.Join(dir, "nodes", node), "stderr.log", func(log io.Reader) ([]check.Finding, error) {
			return check.Logs(node, log)
		})
		if errors.Is(err, os.ErrNotExist) {
			continue // the harness did not start it
		}
		if err != nil {
			return result, err
		}
		result.Checked++
		result.Findings = append(result.Findings, findings...)
	}
	for _, failure := range f.NemesisErrors {
		result.Findings = append(result.Findings, check.Finding{Guarantee: "D5", Verdict: check.Broken, Sentence: failure})
	}
	unexplained, note := judgeExits(f.Exits, h)
	result.Findings, result.Note = append(result.Findings, unexplained...), note
	sort.SliceStable(result.Findings, func(i, j int) bool { return result.Findings[i].Time < result.Findings[j].Time })
	if len(result.Findings) > 0 {
		result.Verdict = check.Broken
	}
	return result, nil
}
