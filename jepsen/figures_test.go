package jepsen

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/history"
	"github.com/leasehold/leasehold/jepsen/internal/fleet"
	"github.com/leasehold/leasehold/jepsen/ledger"
)

func at(seconds float64) int64 { return int64(seconds * float64(time.Second)) }

func window(kind string, number string, start, stop float64, nodes ...string) history.Window {
	return history.Window{Kind: kind, Fault: history.Fault{Name: kind + number, Nodes: nodes, Effect: "felt"}, Start: at(start), Stop: at(stop)}
}

func write(node string, invoked, returned float64, outcome history.Type) history.Operation {
	op := history.Operation{F: history.Update, Node: node, Outcome: outcome, Invoked: at(invoked), Returned: at(returned), Settled: at(returned), Request: &history.Request{}}
	if outcome == history.Info {
		op.Returned = history.Never
	}
	return op
}

func TestFailoverIsTheTimeToTheFirstWriteThatWasCalledAfterTheKill(t *testing.T) {
	h := &history.History{
		End:     at(20),
		Windows: []history.Window{window("kill-leader", "-1", 10, 15)},
		Operations: []history.Operation{
			write("n1", 9.9, 10.1, history.OK), // called before the kill: the dead leader may have answered it
			write("n2", 10.2, 11.4, history.OK),
			write("n2", 10.3, 11.1, history.OK),
			write("n2", 12, 12.1, history.OK),
		},
	}
	f := measure(&Spec{Nodes: 3}, h, check.Report{})
	assert.Equal(t, 1.0, f[ledger.FailoverKills])
	assert.InDelta(t, 1.1, f[ledger.FailoverMedian], 1e-6)

	h.Windows[0].Struck = at(10.35)
	assert.InDelta(t, 2.1, measure(&Spec{Nodes: 3}, h, check.Report{})[ledger.FailoverMedian], 1e-6, "what was called before the leader was dead says nothing")
	h.Operations, h.End = h.Operations[:3], at(30)
	assert.InDelta(t, 20, measure(&Spec{Nodes: 3}, h, check.Report{})[ledger.FailoverMedian], 1e-6, "nobody took over")

	h.Windows = append(h.Windows, window("delay", "-1", 10.5, 11))
	assert.NotContains(t, measure(&Spec{Nodes: 3}, h, check.Report{}), ledger.FailoverMedian, "two faults at once: nobody can tell whose time it is")
}

func TestARestartIsMeasuredAtTheOtherNodes(t *testing.T) {
	h := &history.History{
		Windows: []history.Window{window("restart-one", "-1", 10, 11, "n1")},
		Operations: []history.Operation{
			write("n1", 10.1, 10.2, history.Info), // at the restarted node itself
			write("n2", 10.1, 10.3, history.OK),
			write("n2", 10.4, 10.8, history.OK),
			write("n3", 10.1, 10.5, history.Info),
			write("n3", 10.2, 10.5, history.OK),
			write("n2", 12, 12.1, history.Info), // after the restart
		},
	}
	f := measure(&Spec{Nodes: 3}, h, check.Report{})
	assert.Equal(t, 1.0, f[ledger.Restarts])
	assert.Equal(t, 1.0, f[ledger.RestartFailed])
	assert.InDelta(t, 0.5, f[ledger.RestartGap], 1e-6)

	refused := write("n3", 10.6, 10.75, history.Fail)
	refused.Answer = &history.Answer{Code: 409}
	h.Operations = append(h.Operations, refused)
	h.Operations[4].Returned = at(10.3)
	assert.InDelta(t, 0.5, measure(&Spec{Nodes: 3}, h, check.Report{})[ledger.RestartGap], 1e-6, "n2 did not answer from 10.3 to 10.8, n3 from 10.3 to 10.75")
	h.Operations[5+1].Answer.Code = 429
	assert.InDelta(t, 0.7, measure(&Spec{Nodes: 3}, h, check.Report{})[ledger.RestartGap], 1e-6, "to be turned away is no answer")
}

func TestANodeThatNeverAnswersInARestartIsAGapOfAllOfItAndAListFromARevisionToComeMayBeRefused(t *testing.T) {
	soon := write("n2", 10.1, 10.6, history.Fail)
	soon.F, soon.Request, soon.Answer = history.List, &history.Request{Revision: "99", Ahead: true}, &history.Answer{Code: 504}
	cut := soon
	cut.Answer = &history.Answer{}
	h := &history.History{
		Windows:    []history.Window{window("restart-one", "-1", 10, 11, "n1")},
		Operations: []history.Operation{write("n3", 1, 2, history.OK), write("n2", 10.1, 10.5, history.OK), soon, cut},
	}
	f := measure(&Spec{Nodes: 3}, h, check.Report{})
	assert.InDelta(t, 1, f[ledger.RestartGap], 1e-6, "of n3")
	assert.Equal(t, 1.0, f[ledger.RestartFailed], "the one that had no answer at all")
}

func TestNodesAreLevelOnceAllHaveWhatAnyHadWhenThePartitionEnded(t *testing.T) {
	probe := func(node string, t float64, revision uint64) history.Event {
		return history.Event{Type: history.Probe, Node: node, Time: at(t), Sample: &history.Sample{Revision: revision}}
	}
	h := &history.History{
		End:     at(50),
		Windows: []history.Window{window("partition-one", "-1", 10, 20, "n2")},
		Samples: []history.Event{probe("n1", 19, 1050), probe("n2", 19, 1000), probe("n1", 20.5, 1060), probe("n2", 20.5, 1049), probe("n2", 21, 1055)},
	}
	f := measure(&Spec{Nodes: 3}, h, check.Report{})
	assert.Equal(t, 1.0, f[ledger.Heals])
	assert.InDelta(t, 1, f[ledger.HealWorst], 1e-6)

	acked := write("n1", 19.5, 19.9, history.OK)
	acked.Answer = &history.Answer{Version: &history.Version{Revision: 1056}}
	h.Operations = []history.Operation{acked}
	h.Samples = append(h.Samples, probe("n2", 22, 1056))
	assert.InDelta(t, 2, measure(&Spec{Nodes: 3}, h, check.Report{})[ledger.HealWorst], 1e-6, "what was acknowledged since the last sample counts too")

	h.Samples = h.Samples[:4]
	assert.InDelta(t, 30, measure(&Spec{Nodes: 3}, h, check.Report{})[ledger.HealWorst], 1e-6, "they never were")
}

func TestLossesAreCountedByTheFindingsAndNotByTheFaults(t *testing.T) {
	h := &history.History{Windows: []history.Window{window("power-loss-all", "-1", 1, 2), window("kill-all", "-1", 3, 4), window("kill-all", "-2", 5, 6), window("kill-all", "-3", 7, 8)}}
	h.Windows[3].Effect = "" // all nodes were down already
	f := measure(&Spec{Nodes: 3}, h, check.Report{Results: []check.Result{{Findings: []check.Finding{{Guarantee: "D1", Verdict: check.Broken}, {Guarantee: "D1", Verdict: check.Unknown}}}}})
	assert.Equal(t, 1.0, f[ledger.PowerLosses])
	assert.Equal(t, 2.0, f[ledger.KillsOfAll])
	assert.Equal(t, 1.0, f[ledger.LostWrites])
	assert.NotContains(t, f, ledger.Overlapping)
	assert.Equal(t, "acknowledged writes lost: 1; kills of all nodes: 2; power losses of all nodes: 1", f.String())
}

func TestAHolderThatNobodyDisturbedAndLostItsLeaseIsCounted(t *testing.T) {
	belief := func(kind history.Type, elector string, t float64, disturbed bool) history.Event {
		return history.Event{Type: kind, Process: elector, Tenure: &history.Tenure{Holder: elector, Client: "p1", At: at(t), Disturb: disturbed}}
	}
	resigned := belief(history.Yield, "c", 30, false)
	resigned.Tenure.Reason = history.Resigned
	lost := belief(history.Yield, "c", 45, false)
	lost.Tenure.Reason = history.Lost
	h := &history.History{
		Windows: []history.Window{window("pause-one", "-1", 1, 100, "n1")},
		Tenures: []history.Event{belief(history.Lead, "a", 1, false), belief(history.Yield, "a", 50, false), belief(history.Lead, "b", 2, true),
			belief(history.Yield, "b", 60, true), belief(history.Lead, "a", 70, false), belief(history.Yield, "a", 120, false),
			belief(history.Lead, "c", 20, false), resigned, belief(history.Lead, "c", 40, false), lost},
	}
	own, cut := belief(history.Yield, "d", 50, false), belief(history.Yield, "f", 50, false)
	own.Tenure.Client, cut.Tenure.Cut = "d", true
	h.Tenures = append(h.Tenures, own, cut)
	f := measure(&Spec{Nodes: 3}, h, check.Report{})
	assert.Equal(t, 5.0, f[ledger.Electors])
	assert.Equal(t, 2.0, f[ledger.HoldersLost], "not those that were disturbed or cut off, nor who resigned, nor the end of the run, nor the harness's own")
	assert.Zero(t, f[ledger.HoldersCut])

	h.Windows = append(h.Windows, window("kill-one", "-1", 30, 40, "n2"))
	f = measure(&Spec{Nodes: 3}, h, check.Report{})
	assert.Equal(t, 1.0, f[ledger.HoldersLost])
	assert.Equal(t, 1.0, f[ledger.HoldersCut], "two of three nodes were touched shortly before the second loss")
	elected := belief(history.Yield, "e", 50, false)
	elected.Tenure.Key = "e/lock"
	h.Tenures = append(h.Tenures, elected)
	h.Standings = []history.Event{{Type: history.Stand, Process: "e", Standing: &history.Standing{Key: "e/lock"}}}
	f = measure(&Spec{Nodes: 3}, h, check.Report{})
	assert.Equal(t, 5.0, f[ledger.Electors], "whom the server elects is no rival")
	assert.Equal(t, 1.0, f[ledger.HoldersLost])
	assert.NotContains(t, measure(&Spec{Nodes: 3}, &history.History{Tenures: []history.Event{elected}, Standings: h.Standings}, check.Report{}), ledger.ElectorHours)
	assert.Equal(t, 300.0, measure(&Spec{Nodes: 3, Workloads: []string{"election"}, Clients: 300}, h, check.Report{})[ledger.Electors])
}

func TestFiguresOfHoldersCountOnlyWhatLeaseholdPromises(t *testing.T) {
	h := &history.History{End: at(1800)}
	verdict := check.Report{Results: []check.Result{{Findings: []check.Finding{
		{Guarantee: "H1", Verdict: check.Broken}, {Guarantee: "H1", Verdict: check.Invalid},
	}}}}
	turns := []fleet.Turn{{Counts: fleet.Counts{Expired: 2}}, {Outage: true, Counts: fleet.Counts{Expired: 400}}}

	assert.Equal(t, ledger.Figures{ledger.HolderHours: 0.5, ledger.HoldersLost: 1}, measureHolders(&Spec{}, h, verdict, nil))
	assert.Equal(t, ledger.Figures{ledger.HolderHours: 0.5, ledger.HoldersLost: 0, ledger.FleetHosts: 450, ledger.FleetExpired: 2},
		measureHolders(&Spec{Holders: Holders{Hosts: 450}}, h, check.Report{}, turns))
	assert.Empty(t, measureHolders(&Spec{Holders: Holders{Store: storeEtcd}}, h, verdict, nil))
}
