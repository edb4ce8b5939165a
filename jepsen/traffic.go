package jepsen

import (
	"fmt"
	"slices"
	"time"

	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/history"
	"github.com/leasehold/leasehold/jepsen/workload"
)

const (
	// An acknowledged write covers the following second, or the time for coveredOperations requests if that is longer. Electors have their
	// own timing, so without other clients a write covers electorCover.
	coveredOperations = 30
	electorCover      = 5 * time.Second
	// quorumRecovery is the time for restarts and an election after the faults of a majority.
	quorumRecovery = 3 * time.Second
	// toleratedStall exceeds one failover and one client timeout. Either can take most of a short run's only fault.
	toleratedStall = 5 * time.Second
	// mostUncovered is the largest part of a run that may lack writes, even if its faults explain that.
	mostUncovered = 0.75
	trafficStep   = 50 * time.Millisecond
)

// nodesDown has the kinds of faults that may name all nodes, but take only so many out of service at a time.
var nodesDown = map[string]int{
	"rolling-restart": 1, "all-restarted": 1, "upgrade": 1, "upgrade-by-snapshots": 1, "snapshot-pressure": 1, "clock-rate": 1,
	"rotation": 0, "clock-jump": 0, "clock-strobe": 0,
}

// traffic divides the fault period, from the start of the first fault to the end of the last.
type traffic struct {
	writes   int
	covered  time.Duration // by those writes
	noQuorum time.Duration // not covered, during or just after faults of a majority
	stalled  time.Duration // not covered otherwise
}

// judgeTraffic makes a run Invalid unless writes were acknowledged across its fault period. The history must have a fault.
func judgeTraffic(spec *Spec, h *history.History) check.Result {
	rate, cover := spec.pacedRate(), electorCover
	if rate > 0 {
		cover = time.Duration(max(1, coveredOperations/rate) * float64(time.Second))
	}
	t := measureTraffic(h, spec.Nodes, cover)
	uncovered := t.noQuorum + t.stalled
	period := t.covered + uncovered
	result := check.Result{Checker: "traffic", Judges: []string{"validity"}, Verdict: check.Pass, Checked: t.writes,
		Note: fmt.Sprintf("no write was acknowledged for %.1f s of the %.1f s test period; for %.1f s of that downtime, a majority of nodes had no fault",
			uncovered.Seconds(), period.Seconds(), t.stalled.Seconds())}

	var reason string
	switch least := int(rate * t.covered.Seconds() * leastShare * leastAcked); {
	case t.stalled > max(t.covered, toleratedStall):
		reason = result.Note + "; use a less busy machine"
	// A run of holders may consist of one outage, and each of its faults waits until all electors renew.
	case !spec.holds() && uncovered.Seconds() > mostUncovered*max(period, spec.Duration-spec.Calm).Seconds():
		reason = result.Note + "; lower --overlap, or use a less busy machine"
	case t.writes < least:
		reason = fmt.Sprintf("too little traffic: only %d writes were acknowledged in the %.1f s test period, but at least %d are expected at this --rate", t.writes, period.Seconds(), least)
	default:
		return result
	}
	result.Verdict = check.Invalid
	result.Findings = []check.Finding{{Guarantee: "validity", Verdict: check.Invalid, Sentence: reason, Time: h.End}}
	return result
}

// pacedRate returns the requested operations a second, without those of electors.
func (s *Spec) pacedRate() (rate float64) {
	parts, _ := workload.Parts(s.recorded()...) // holders has none
	for _, part := range parts {
		rate += s.Rate * part
	}
	return rate
}

func measureTraffic(h *history.History, nodes int, cover time.Duration) traffic {
	from, to := h.Windows[0].Start, int64(0)
	for _, w := range h.Windows {
		to = max(to, min(w.Stop, h.End))
	}
	var acks []int64
	for i := range h.Operations {
		if op := &h.Operations[i]; op.Outcome == history.OK && history.Writes(op.F) && from-int64(cover) < op.Returned && op.Returned <= to {
			acks = append(acks, op.Returned)
		}
	}
	slices.Sort(acks)

	t := traffic{writes: len(acks)}
	var coveredUntil, excusedUntil int64
	for now := from; now < to; now += int64(trafficStep) {
		for ; len(acks) > 0 && acks[0] <= now; acks = acks[1:] {
			coveredUntil = acks[0] + int64(cover)
		}
		if 2*faultyNodes(h.Windows, now) >= nodes {
			excusedUntil = now + int64(quorumRecovery)
		}
		switch {
		case now < coveredUntil:
			t.covered += trafficStep
		case now <= excusedUntil:
			t.noQuorum += trafficStep
		default:
			t.stalled += trafficStep
		}
	}
	return t
}

// faultyNodes returns how many nodes the faults at a time may have taken out of service.
func faultyNodes(windows []history.Window, at int64) (n int) {
	var named []string
	for i := range windows {
		w := &windows[i]
		if at < w.Start || w.Stop <= at || w.Error != "" {
			continue
		}
		if down, limited := nodesDown[w.Kind]; limited {
			n += down
		} else {
			named = append(named, w.Nodes...)
		}
	}
	slices.Sort(named)
	return n + len(slices.Compact(named))
}
