package jepsen

import (
	"fmt"
	"slices"
	"time"

	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/history"
	"github.com/leasehold/leasehold/jepsen/report"
)

// afterDisk is how long after its disk recovered a node may still end because of an earlier error, which it may notice late.
const afterDisk = 10 * time.Second

// judgeExits judges that no process ended by itself without a good reason. A node stops at once when its disk fails or is full,
// and it refuses damaged files. A node that was removed from the cluster ends too. These exits are marked as expected for the report, and
// the note counts them.
func judgeExits(exits []report.Exit, h *history.History) (findings []check.Finding, note string) {
	for i := range exits {
		e := &exits[i]
		if e.Expected = explained(e, h); !e.Expected {
			findings = append(findings, check.Finding{Guarantee: "log", Verdict: check.Broken, Time: e.At, Sentence: e.What})
		}
	}
	if n := len(exits) - len(findings); n > 0 {
		note = fmt.Sprintf("expected node exits after disk faults or member removals: %d", n)
	}
	return findings, note
}

// explained reports whether a fault of the node's disk, or its removal, explains its end.
func explained(e *report.Exit, h *history.History) bool {
	for i := range h.Windows {
		w := &h.Windows[i]
		if w.Start > e.At || len(w.Nodes) > 0 && !slices.Contains(w.Nodes, e.Node) {
			continue
		}
		switch w.Kind {
		case "corrupt", "truncate", "wipe":
			return true // the damage stays in the files, and the node may notice it at any later start
		case "membership":
			if w.Stop == history.Never || e.At <= w.Stop {
				return true
			}
		case "disk-error", "disk-full", "disk-full-all":
			if w.Stop == history.Never || e.At <= w.Stop+afterDisk.Nanoseconds() {
				return true
			}
		}
	}
	return false
}
