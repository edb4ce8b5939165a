package check_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/history"
)

func sec(n int) int64 { return int64(n) * int64(time.Second) }

// holding is a run of a minute. The electors "default" and "tight" renew at n1 each second, and n1 is frozen from 10 s to 30 s.
type holding struct {
	history.History
	options check.HoldersOptions
}

func newHolding() *holding {
	r := &holding{options: check.HoldersOptions{Electors: 2, Nodes: []string{"n1", "n2", "n3"}, Kinds: []string{"leader-frozen"}, Balanced: true}}
	r.End = sec(60)
	r.Windows = []history.Window{{Kind: "leader-frozen", Start: sec(10), Stop: sec(30),
		Fault: history.Fault{Name: "leader-frozen-1", Nodes: []string{"n1"}, Effect: "n1 did not answer"}}}
	for _, name := range []string{"default", "tight"} {
		r.tenure(name, history.Lead, 1, "")
		r.tenure(name, history.Yield, 60, history.Resigned)
		for at := 1; at < 60; at++ {
			r.Operations = append(r.Operations, history.Operation{Process: name, F: history.Update, Node: "n1", Request: &history.Request{Key: name},
				Outcome: history.OK, Invoked: sec(at), Returned: sec(at), Settled: sec(at)})
		}
	}
	return r
}

func (r *holding) tenure(name string, what history.Type, at int, reason string) {
	duration := map[string]int64{"default": sec(15), "tight": sec(5)}[name]
	r.Tenures = append(r.Tenures, history.Event{Time: sec(at), Process: name, Type: what,
		Tenure: &history.Tenure{Key: name, Holder: name, Client: name, At: sec(at), Duration: duration, Reason: reason}})
	slices.SortStableFunc(r.Tenures, func(a, b history.Event) int { return int(a.Time - b.Time) })
}

// depose lets an elector renew last at one second, lose 12 s later, and hold again after 15 s.
func (r *holding) depose(name string, renewed int) {
	r.Operations = slices.DeleteFunc(r.Operations, func(op history.Operation) bool {
		return op.Process == name && op.Invoked > sec(renewed) && op.Invoked < sec(renewed+15)
	})
	r.tenure(name, history.Yield, renewed+12, history.Lost)
	r.tenure(name, history.Lead, renewed+15, "")
}

func TestHoldersAreJudgedByThePromise(t *testing.T) {
	for name, c := range map[string]struct {
		change   func(*holding)
		verdict  check.Verdict
		sentence string
	}{
		"nobody loses":          {func(*holding) {}, check.Pass, "no Lease was lost by 1 elector"},
		"a tight elector loses": {func(r *holding) { r.depose("tight", 9) }, check.Pass, ""},
		"a needless loss": {func(r *holding) { r.depose("default", 9) },
			check.Broken, "holders.H1: default lost its Lease at 21"},
		"a loss names its fault": {func(r *holding) { r.depose("default", 9) }, check.Broken, "(injected faults: leader-frozen-1)"},
		"a loss after healing":   {func(r *holding) { r.depose("default", 35) }, check.Broken, "following the fault leader-frozen-1"},
		"a loss beside a flood":  {func(r *holding) { r.depose("default", 9); r.Windows[0].Nodes = nil }, check.Broken, ""},
		"a loss while two nodes are faulty": {func(r *holding) { r.depose("default", 9); r.Windows[0].Nodes = []string{"n1", "n2"} },
			check.Pass, ""},
		"a loss in the recovery from an outage": {func(r *holding) {
			r.depose("default", 35)
			r.Windows[0].Kind, r.options.Kinds = "all-killed", []string{"all-killed"}
		},
			check.Pass, ""},
		"a loss while the harness is starved": {func(r *holding) {
			r.depose("default", 9)
			r.options.Stalls = []check.Stall{{End: sec(15), Length: sec(3)}}
		},
			check.Invalid, "process itself stalled for 3"},
		"a loss long after the harness was starved": {func(r *holding) {
			r.depose("default", 9)
			r.options.Stalls = []check.Stall{{End: sec(8), Length: sec(3)}}
		},
			check.Broken, ""},

		"no elector holds":        {func(r *holding) { r.Tenures = nil }, check.Invalid, "0 of 2 electors"},
		"one elector never holds": {func(r *holding) { r.options.Electors = 3 }, check.Invalid, "2 of 3 electors"},
		"an elector does not hold when the fault begins": {func(r *holding) { r.depose("tight", -3) },
			check.Invalid, "started while only 1 of 2 electors held"},
		"the fault never begins":  {func(r *holding) { r.Windows = nil }, check.Invalid, "no such fault was injected"},
		"the fault fails":         {func(r *holding) { r.Windows[0].Error = "no strace" }, check.Invalid, "no strace"},
		"the fault has no effect": {func(r *holding) { r.Windows[0].Effect = "" }, check.Invalid, "no visible effect"},
		"the fault meets nobody":  {func(r *holding) { r.Windows[0].Nodes = []string{"n2"} }, check.Invalid, "a node to which no leader-election client"},
	} {
		r := newHolding()
		c.change(r)
		report := check.JudgeHolders(&r.History, r.options)
		assert.Equal(t, c.verdict, report.Verdict, "%s: %s", name, report.Sentence)
		assert.Contains(t, report.Sentence, c.sentence, name)
	}
}

func TestLossesAndGapsCountForTheLastFault(t *testing.T) {
	r := newHolding()
	r.depose("tight", 9)
	r.depose("tight", 35)
	table := check.JudgeHolders(&r.History, r.options).Losses
	require.Equal(t, check.Losses{
		{Fault: "none", Times: 1, Default: check.Tally{Electors: 1, Gap: sec(1)}, Tight: check.Tally{Electors: 1, Gap: sec(1)}},
		{Fault: "leader-frozen", Times: 1, Default: check.Tally{Electors: 1, Gap: sec(1)}, Tight: check.Tally{Electors: 1, Deposed: 1, Losses: 2, Gap: sec(15)}},
	}, table)
	assert.Regexp(t, `leader-frozen +1 +0 of 1 +1.0 s +1 of 1 \(2 times\) +15.0 s`, table.String())
}

func TestCallbacksMustNotOverlapAndTokensMustRise(t *testing.T) {
	line := func(holder string, what history.Type, token uint64) history.Event {
		return history.Event{Time: sec(60), Process: holder, Type: what, Tenure: &history.Tenure{Key: "shared", Holder: holder, Token: token}}
	}
	began, returned := line("a", history.Lead, 5), line("a", history.Yield, 5)
	for sentence, c := range map[string]struct {
		lines   []history.Event
		verdict check.Verdict
	}{
		"no Lease was lost by 1 elector":    {[]history.Event{began, returned, line("b", history.Lead, 6)}, check.Pass},
		"before the callback of a returned": {[]history.Event{began, line("b", history.Lead, 6), returned}, check.Broken},
		"and the previous holder had 5":     {[]history.Event{began, returned, line("b", history.Lead, 5)}, check.Broken},
		"leadership never passed":           {[]history.Event{began, returned}, check.Invalid},
	} {
		r := newHolding()
		r.Tenures, r.options.Contenders = append(r.Tenures, c.lines...), true
		report := check.JudgeHolders(&r.History, r.options)
		assert.Equal(t, c.verdict, report.Verdict, report.Sentence)
		assert.Contains(t, report.Sentence, sentence)
	}
}
