package check

import (
	"slices"

	"github.com/leasehold/leasehold/jepsen/history"
)

// Clients see that an answer was old (V3, O5, O7, L1). Samples of the nodes' status show which node led. Only both together prove that a
// deposed leader answered as if it still led (D3). So D3 is reported beside the guarantee that the answer broke, once for each leader.

// reportDeposed reports an old answer of a deposed leader: the node had led, its last sample before the call showed no later term, and by
// the time of the answer another node led.
func (c *linearizability) reportDeposed(op *operation) {
	samples := c.faults.samples[op.Node]
	last := lastBefore(samples, func(e *history.Event) bool { return e.Time > op.Invoked })
	if op.Outcome == history.Info || last == nil {
		return
	}
	led := slices.IndexFunc(c.faults.leaders, func(e *history.Event) bool { return e.Node == op.Node && compareTerms(e.Sample, last.Sample) == 0 })
	next := c.faults.successor(led)
	if next == nil || next.Time > op.Settled || c.deposed[led] {
		return
	}
	later := samples[search(samples, func(e *history.Event) bool { return e.Time > op.Settled }):]
	if len(later) > 0 && later[0].Sample.Role == "leader" && later[0].Sample.Term > next.Sample.Term {
		return // it leads again, and the time of its election is unknown
	}
	c.deposed[led] = true
	c.broke("D3", op.proof(last.Index, next.Index), "stale read from a former leader: %s (leader in term %d) responded to %s, although %s had become leader in term %d no later than %s", op.Node, last.Sample.Term, op, next.Node, next.Sample.Term, seconds(next.Time))
}

// leaderChanged reports whether leadership ever moved to another node.
func (f *faults) leaderChanged() bool {
	for i := range f.leaders {
		if f.successor(i) != nil {
			return true
		}
	}
	return false
}

// successor returns the leader after leaders[i] if that is another node of the same epoch, or nil.
func (f *faults) successor(i int) *history.Event {
	if i < 0 || i+1 == len(f.leaders) || f.leaders[i+1].Node == f.leaders[i].Node || f.leaders[i+1].Sample.Epoch != f.leaders[i].Sample.Epoch {
		return nil
	}
	return f.leaders[i+1]
}
