package jepsen

import (
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/history"
	"github.com/leasehold/leasehold/jepsen/internal/fleet"
	"github.com/leasehold/leasehold/jepsen/ledger"
)

// measure computes the figures of a run. It measures durations only for faults that overlap no other, so that each has one cause.
func measure(spec *Spec, h *history.History, verdict check.Report) ledger.Figures {
	f := make(ledger.Figures)
	var failovers []float64
	for i := range h.Windows {
		w := &h.Windows[i]
		if w.Error != "" || w.Effect == "" || w.Stop == history.Never {
			continue // it was not caused, or had no effect
		}
		if !alone(h, w, 0) {
			f[ledger.Overlapping]++
		}
		switch {
		case w.Kind == "power-loss-all":
			f[ledger.PowerLosses]++
		case w.Kind == "kill-all":
			f[ledger.KillsOfAll]++
		case w.Kind == "kill-leader" && w.Detail["leader"] == "" && alone(h, w, time.Second):
			failovers = append(failovers, failover(h, w).Seconds())
		case w.Kind == "restart-one" && alone(h, w, 0):
			failed, gap := restartImpact(h, w)
			f[ledger.Restarts]++
			f[ledger.RestartFailed] += float64(failed)
			f[ledger.RestartGap] = max(f[ledger.RestartGap], gap.Seconds())
		case strings.HasPrefix(w.Kind, "partition-") && w.Kind != "partition-client" && alone(h, w, 5*time.Second):
			f[ledger.Heals]++
			f[ledger.HealWorst] = max(f[ledger.HealWorst], catchUpTime(h, w.Stop).Seconds())
		}
	}
	if n := len(failovers); n > 0 {
		slices.Sort(failovers)
		f[ledger.FailoverKills], f[ledger.FailoverMedian], f[ledger.FailoverWorst] = float64(n), failovers[n/2], failovers[n-1]
	}
	if f[ledger.PowerLosses]+f[ledger.KillsOfAll] > 0 {
		f[ledger.LostWrites] = float64(broken(verdict, "D1"))
	}
	if len(contestedLeases(h)) > 0 {
		f[ledger.Electors] = float64(contenders(spec, h))
		f[ledger.ElectorHours] = time.Duration(h.End).Hours()
		f[ledger.Overlaps] = float64(broken(verdict, "E1", "E2"))
		byMinority, byMajority := holdersLost(spec, h)
		f[ledger.HoldersLost], f[ledger.HoldersCut] = float64(byMinority), float64(byMajority)
	}
	return f
}

// measureHolders computes the figures of a run of the workload holders. A run with etcd as the store shows nothing about Leasehold.
func measureHolders(spec *Spec, h *history.History, verdict check.Report, turns []fleet.Turn) ledger.Figures {
	if spec.Holders.Store == storeEtcd {
		return ledger.Figures{}
	}
	f := ledger.Figures{ledger.HolderHours: time.Duration(h.End).Hours(), ledger.HoldersLost: float64(broken(verdict, "H1"))}
	for _, t := range turns {
		if !t.Outage {
			f[ledger.FleetHosts] = float64(spec.Holders.Hosts)
			f[ledger.FleetExpired] += float64(t.Expired)
		}
	}
	return f
}

// broken counts the findings that report one of the guarantees as broken.
func broken(verdict check.Report, guarantees ...string) int {
	n := 0
	for _, f := range verdict.Findings() {
		if f.Verdict == check.Broken && slices.Contains(guarantees, f.Guarantee) {
			n++
		}
	}
	return n
}

// alone reports whether no other fault was active during a window, and for some time before and after it.
func alone(h *history.History, w *history.Window, around time.Duration) bool {
	for i := range h.Windows {
		other := &h.Windows[i]
		if other.Name != w.Name && other.Start < w.Stop+around.Nanoseconds() && (other.Stop == history.Never || other.Stop > w.Start-around.Nanoseconds()) {
			return false
		}
	}
	return true
}

// failover returns how long clients were without a leader. That time begins with the window, just before the leader is killed. It ends when
// a write is acknowledged that was called after the leader's death, so that the dead leader had no part in it. Without such a write it
// lasts until the end of the history.
func failover(h *history.History, w *history.Window) time.Duration {
	dead, first := max(w.Start, w.Struck), h.End
	for i := range h.Operations {
		if op := &h.Operations[i]; op.Invoked >= dead && op.Outcome == history.OK && history.Writes(op.F) {
			first = min(first, op.Returned)
		}
	}
	return time.Duration(first - w.Start)
}

// restartImpact looks at the nodes without the fault. It counts the requests to them that failed during the fault because the cluster did not
// serve. It also measures the longest time in which one of these nodes did not answer, which is the whole window if a node never did. A
// refusal because of the store's state is an answer, because the node had to ask the cluster for it. A list from a future revision may be
// refused as too early, so that is no failure.
func restartImpact(h *history.History, w *history.Window) (failed int, longest time.Duration) {
	returned := make(map[string][]int64) // by node, the times of its answers
	for i := range h.Operations {
		op := &h.Operations[i]
		if slices.Contains(w.Nodes, op.Node) {
			continue
		}
		if op.Node != "" && returned[op.Node] == nil {
			returned[op.Node] = []int64{w.Start}
		}
		switch {
		case op.Settled < w.Start || op.Invoked > w.Stop:
		case op.Served() && op.Returned <= w.Stop:
			returned[op.Node] = append(returned[op.Node], op.Returned)
		case op.Outcome == history.Info, op.Outcome == history.Fail && (op.Answer == nil || op.Answer.Code == 0 || op.Answer.Code >= 500) && !early(op):
			failed++
		}
	}
	for _, times := range returned {
		slices.Sort(times)
		last := w.Start
		for _, t := range append(times, w.Stop) {
			longest = max(longest, time.Duration(t-last))
			last = t
		}
	}
	return failed, longest
}

// early reports whether an operation was a list from a future revision that was refused as too early.
func early(op *history.Operation) bool {
	return op.F == history.List && op.Request != nil && op.Request.Ahead && op.Answer != nil && op.Answer.Code == 504
}

// catchUpTime returns how long after a time all nodes had applied everything that any node had applied by then, and every write that was
// acknowledged by then. If a node never reported that, it returns the time until the end of the history.
func catchUpTime(h *history.History, after int64) time.Duration {
	target := uint64(0)
	for i := range h.Operations {
		op := &h.Operations[i]
		if op.Outcome == history.OK && op.Returned <= after && op.Answer != nil && op.Answer.Version != nil {
			target = max(target, op.Answer.Version.Revision)
		}
	}
	nodes := make(map[string]int64)
	for _, e := range h.Samples {
		if e.Sample == nil {
			continue
		}
		nodes[e.Node] = history.Never
		if e.Time <= after {
			target = max(target, e.Sample.Revision)
		}
	}
	worst := int64(0)
	for _, e := range h.Samples {
		if e.Sample != nil && e.Time > after && e.Sample.Error == "" && e.Sample.Revision >= target && nodes[e.Node] == history.Never {
			nodes[e.Node] = e.Time
		}
	}
	for _, at := range nodes {
		worst = max(worst, min(at, h.End)-after)
	}
	return time.Duration(worst)
}
