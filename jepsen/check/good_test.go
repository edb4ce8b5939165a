package check_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/history"
)

// Each history looks suspicious, but is legal.
var good = []struct {
	what string
	tell func(*story)
}{
	{"nothing happened", func(*story) {}},
	{"a read under way while a write is may show either state", func(s *story) {
		s.create("a/x", "w1", 1001)
		p := s.call(history.Update, "node-1", history.Request{Key: "a/x", ID: "w2", Revision: "1001"})
		old, next := s.call(history.Get, "node-1", history.Request{Key: "a/x"}), s.call(history.Get, "node-2", history.Request{Key: "a/x"})
		first := s.see(1001)
		s.ok(p, history.Answer{Version: s.made("a/x", "w2", 1002)})
		s.ok(next, history.Answer{Version: s.see(1002)})
		s.ok(old, history.Answer{Version: first})
	}},
	{"a write without an answer takes effect when it is next seen", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.info(s.call(history.Update, "node-1", history.Request{Key: "a/x", ID: "w2", Revision: "1001"}))
		s.get("node-2", "a/x", 1001)
		s.made("a/x", "w2", 1002)
		s.get("node-2", "a/x", 1002)
		s.fail(s.call(history.Update, "node-1", history.Request{Key: "a/x", ID: "w3", Revision: "1001"}), 409, "Conflict")
	}},
	{"a write without an answer never takes effect", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.info(s.call(history.Update, "node-1", history.Request{Key: "a/x", ID: "w2", Revision: "1001"}))
		s.get("node-2", "a/x", 1001)
		s.update("a/x", "w3", 1001, 1002)
	}},
	{"a delete without an answer may be why an object is not there", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.info(s.call(history.Delete, "node-1", history.Request{Key: "a/x", ID: "w2"}))
		s.missing("node-2", "a/x")
		s.list("node-2", everything, 1002)
		s.fail(s.call(history.Patch, "node-2", history.Request{Key: "a/x", ID: "w3", Revision: "1001"}), 404, "NotFound")
	}},
	{"after a delete without an answer a PUT of an older version makes the object anew", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.update("a/x", "w2", 1001, 1002)
		s.info(s.call(history.Delete, "node-1", history.Request{Key: "a/x", ID: "w3"}))
		s.gone("a/x", 1003)
		p := s.call(history.Update, "node-2", history.Request{Key: "a/x", ID: "w4", Revision: "1001"})
		s.ok(p, history.Answer{Code: 201, Version: s.made("a/x", "w4", 1004)})
	}},
	{"a PUT of an older version makes anew what a delete without an answer removed while all watches have a gap", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.watch("node-1", from(1000), "A:1001")
		s.info(s.call(history.Delete, "node-1", history.Request{Key: "a/x", ID: "w2"}))
		s.gone("a/x", 1002)
		s.missing("node-2", "a/x")
		p := s.call(history.Update, "node-2", history.Request{Key: "a/x", ID: "w3", Revision: "1001"})
		s.ok(p, history.Answer{Code: 201, Version: s.made("a/x", "w3", 1003)})
		s.update("a/x", "w4", 1003, 1004)
		s.wait(6000)
		s.update("a/x", "w5", 1004, 1005)
		s.watch("node-1", from(1003), "M:1004", "M:1005")
		s.list("node-2", everything, 1005, 1005)
	}},
	{"an object is deleted and made again between two looks", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.delete("a/x", "w2", 1002)
		s.create("a/x", "w3", 1003)
		s.get("node-2", "a/x", 1003)
		s.fail(s.call(history.Create, "node-2", history.Request{Key: "a/x", ID: "w4"}), 409, "AlreadyExists")
		s.watch("node-1", from(1000), "A:1001", "D:1002", "A:1003")
	}},
	{"a watch from the present ends with an error before it has told of which revision it began", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.create("a/y", "w2", 1002)
		s.delete("a/x", "w3", 1003)
		s.watch("node-2", from(1000), "A:1001", "A:1002", "D:1003")
		p := s.call(history.Watch, "node-1", everything)
		s.ok(p, history.Answer{})
		s.deliver(p, "A:1002")
		s.line(history.Event{Process: p, Type: history.Seen, Change: &history.Change{Type: "ERROR", Code: 410, Reason: "Expired"}})
		s.line(history.Event{Process: p, Type: history.End, Note: history.EndedByError})
	}},
	{"nobody watches what is deleted", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.delete("a/x", "w2", 1002)
		s.missing("node-2", "a/x")
		s.list("node-2", everything, 1002)
		s.create("a/x", "w3", 1003)
		s.list("node-2", everything, 1003, 1003)
	}},
	{"PUT creates what is not there, whatever version it names", func(s *story) {
		s.ok(s.call(history.Put, "node-1", history.Request{Key: "a/x", ID: "w1"}), history.Answer{Code: 201, Version: s.made("a/x", "w1", 1001)})
		s.fail(s.call(history.Put, "node-1", history.Request{Key: "a/x", ID: "w2"}), 422, "Invalid")
		s.delete("a/x", "w3", 1002)
		s.ok(s.call(history.Update, "node-1", history.Request{Key: "a/x", ID: "w4", Revision: "1001"}), history.Answer{Code: 201, Version: s.made("a/x", "w4", 1003)})
		s.watch("node-1", from(1000), "A:1001", "D:1002", "A:1003")
	}},
	{"a write that changes nothing changes nothing", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.ok(s.call(history.Update, "node-1", history.Request{Key: "a/x", ID: "w1", Same: true, Revision: "1001"}), history.Answer{Version: s.see(1001)})
		s.watch("node-1", from(1000), "A:1001", "B:1001")
	}},
	{"old reads were asked for", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.update("a/x", "w2", 1001, 1002)
		s.ok(s.call(history.Get, "node-2", history.Request{Key: "a/x", Revision: "0"}), history.Answer{Version: s.see(1001)})
		s.list("node-2", history.Request{Revision: "0"}, 1001, 1001)
		s.list("node-3", history.Request{Revision: "1001", Match: "NotOlderThan"}, 1002, 1002)
		s.list("node-3", history.Request{Revision: "1001", Match: "Exact"}, 1001, 1001)
	}},
	{"a node that was killed goes back in what it answers from cache", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.create("a/y", "w2", 1002)
		s.list("node-2", history.Request{Revision: "0"}, 1002, 1001, 1002)
		s.fault("kill", "kill-1", "node-2", true)
		s.fault("kill", "kill-1", "node-2", false)
		s.list("node-2", history.Request{Revision: "0"}, 1001, 1001)
	}},
	{"pages keep to the first page's state", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.create("a/y", "w2", 1002)
		s.ok(s.call(history.List, "node-1", history.Request{Listing: "l1", Limit: 1}), s.page(1002, true, 1001))
		s.create("a/z", "w3", 1003)
		s.ok(s.call(history.List, "node-2", history.Request{Listing: "l1", Limit: 5, Page: 1}), s.page(1002, false, 1002))
	}},
	{"a list ends with Expired", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.create("a/y", "w2", 1002)
		s.ok(s.call(history.List, "node-1", history.Request{Listing: "l1", Limit: 1}), s.page(1002, true, 1001))
		s.fail(s.call(history.List, "node-2", history.Request{Listing: "l1", Limit: 5, Page: 1}), 410, "Expired")
	}},
	{"a selection is entered, changed within, and left by change and by deletion", func(s *story) {
		s.grouped("a/x", "w1", "blue", 0, 1001)
		s.grouped("a/x", "w2", "red", 1001, 1002)
		s.grouped("a/x", "w3", "red", 1002, 1003)
		s.grouped("a/x", "w4", "blue", 1003, 1004)
		s.grouped("a/x", "w5", "red", 1004, 1005)
		s.delete("a/x", "w6", 1006)
		red := history.Request{Revision: "1000", Group: "red"}
		s.watch("node-1", red, "A:1002", "M:1003", "L:1004", "A:1005", "D:1006")
		s.watch("node-2", from(1000), "A:1001", "M:1002", "M:1003", "M:1004", "M:1005", "D:1006")
	}},
	{"only a watch of a selection is told that an object was deleted, which is made again in another", func(s *story) {
		s.grouped("a/x", "w1", "red", 0, 1001)
		s.delete("a/x", "w2", 1002)
		s.grouped("a/x", "w3", "blue", 0, 1003)
		s.grouped("a/y", "w4", "red", 0, 1004)
		s.watch("node-1", history.Request{Revision: "1000", Group: "red"}, "A:1001", "D:1002", "A:1004")
	}},
	{"a stream begins with the state and goes on", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.create("a/y", "w2", 1002)
		s.update("a/x", "w3", 1001, 1003)
		p := s.call(history.Watch, "node-1", history.Request{Initial: true, Bookmark: true, Match: "NotOlderThan"})
		q := s.call(history.Watch, "node-2", history.Request{})
		r := s.call(history.Watch, "node-3", history.Request{Revision: "0"})
		for _, p := range []string{p, q, r} {
			s.ok(p, history.Answer{})
		}
		s.deliver(p, "A:1003", "A:1002", "I:1003")
		s.deliver(q, "A:1003", "A:1002")
		s.deliver(r, "A:1001")
		s.create("a/z", "w4", 1004)
		s.deliver(p, "A:1004", "B:1004")
		s.deliver(q, "A:1004", "B:1004")
		s.deliver(r, "A:1002", "M:1003", "A:1004")
	}},
	{"a stream ends without the tail, with Expired, or waits for the future", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.create("a/y", "w2", 1002)
		s.create("a/z", "w3", 1003)
		s.watch("node-1", from(1000), "A:1001", "A:1002")
		p := s.call(history.Watch, "node-1", from(1000))
		s.ok(p, history.Answer{})
		s.deliver(p, "A:1001")
		s.line(history.Event{Process: p, Type: history.Seen, Change: &history.Change{Type: "ERROR", Code: 410, Reason: "Expired"}})
		s.fail(s.call(history.Watch, "node-1", from(1000)), 410, "Expired")
		q := s.call(history.Watch, "node-2", from(1004))
		s.ok(q, history.Answer{})
		s.create("b/x", "w4", 1004)
		s.create("b/y", "w5", 1005)
		s.deliver(q, "A:1005")
	}},
	{"a holder releases and takes again", func(s *story) {
		s.held("a", 0, 0, 1001)
		s.held("a", 0, 1001, 1002)
		s.held("", 0, 1002, 1003)
		s.held("b", 1, 1003, 1004)
		s.held("a", 2, 1004, 1005)
		s.lead("e1", "a/x", "a", 1)
		s.yield("e1", "a/x", "a", 2)
		s.lead("e2", "a/x", "b", 3)
	}},
	{"electors overlap of whom one was paused", func(s *story) {
		s.line(history.Event{Process: "e1", Type: history.Lead, Tenure: &history.Tenure{Key: "a/x", Holder: "a", At: 1000, Disturb: true}})
		s.lead("e2", "a/x", "b", 2000)
		s.yield("e1", "a/x", "a", 3000)
		s.yield("e2", "a/x", "b", 4000)
	}},
	{"a node is silent, and so are its watches, while it is cut off, and a watch where nothing happens", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.leads("node-1", 2)
		s.get("node-3", "a/x", 1001)
		cut := s.watching("node-2", 1001)
		p := s.call(history.Watch, "node-3", history.Request{Key: "b/", Revision: "1001"})
		s.ok(p, history.Answer{})
		s.fault("partition-one", "partition-one-1", "node-2", true)
		for i := range uint64(10) {
			s.fail(s.call(history.Get, "node-2", history.Request{Key: "a/x"}), 503, "ServiceUnavailable")
			s.wait(2_000)
			s.create("a/y"+text(i), "v"+text(i), 1002+i)
		}
		s.line(history.Event{Process: cut, Type: history.End, Note: history.EndedBySilence})
		s.line(history.Event{Process: p, Type: history.End, Note: history.EndedBySilence})
		s.fault("partition-one", "partition-one-1", "node-2", false)
	}},
	{"a watch whose connection was reset without its client knowing is silent", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.leads("node-1", 2)
		p := s.watching("node-2", 1001)
		s.fault("reset", "reset-1", "node-2", true)
		s.fault("reset", "reset-1", "node-2", false)
		s.create("a/y", "w2", 1002)
		s.wait(15_000)
		s.line(history.Event{Process: p, Type: history.End, Note: history.EndedBySilence})
	}},
	{"a patch changes what a write without an answer may have left", func(s *story) {
		s.written(history.Create, history.Request{Key: "a/x", ID: "w1", Holder: "a"}, history.Version{Holder: "a"}, 1001)
		s.info(s.call(history.Update, "node-1", history.Request{Key: "a/x", ID: "w2", Group: "red", Holder: "b", Revision: "1001"}))
		s.written(history.Patch, history.Request{Key: "a/x", ID: "w3", Holder: "c"}, history.Version{Group: "red", Holder: "c"}, 1003)
	}},
	{"refusals for a uid's sake are of objects of other uids", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.delete("a/x", "w2", 1002)
		s.create("a/x", "w3", 1003)
		s.fail(s.call(history.Delete, "node-2", history.Request{Key: "a/x", ID: "w4", UID: "uid-w1"}), 409, "Conflict")
		s.fail(s.call(history.Patch, "node-2", history.Request{Key: "a/x", ID: "w5", UID: "uid-w1"}), 422, "Invalid")
		s.fail(s.call(history.Get, "node-2", history.Request{Key: "a/x", Revision: "1002"}), 404, "NotFound")
		s.fail(s.call(history.Get, "node-2", history.Request{Key: "a/x", Revision: "0"}), 404, "NotFound")
		s.watch("node-1", from(1000), "A:1001", "D:1002", "A:1003")
	}},
	{"appends come one by one", func(s *story) {
		s.appended("a/x", "w1", "e1", 1001, "e1")
		s.appended("a/x", "w2", "e2", 1002, "e1", "e2")
		s.get("node-2", "a/x", 1002)
	}},
	{"a fault that never ends leaves open what became of a delete", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.fault("pause", "pause-1", "node-1", true)
		s.info(s.call(history.Delete, "node-1", history.Request{Key: "a/x", ID: "w2"}))
		s.wait(20_000)
		s.list("node-2", everything, 1001, 1001)
		s.watch("node-2", from(1000), "A:1001", "B:1001")
		s.missing("node-2", "a/x")
	}},
	{"the server is slow to write while a majority is harmed", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.fault("kill", "kill-all-1", "", true)
		for i := range 10 {
			s.info(s.call(history.Create, "node-1", history.Request{Key: "b/x", ID: "i" + text(uint64(i))}))
			s.wait(10_000)
		}
		s.fault("kill", "kill-all-1", "", false)
		s.create("a/y", "w2", 1002)
	}},
	{"no write succeeds while faults strike the leader again and again", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.leads("node-1", 2)
		s.strikes("kill-one", "node-1", 5)
		s.create("a/y", "w2", 1002)
	}},
	{"a cluster that is formed of a backup counts terms and indexes anew", func(s *story) {
		for epoch, hash := range []string{"aa", "bb"} {
			for _, node := range []string{"node-1", "node-2"} {
				s.line(history.Event{Process: "probe", Node: node, Type: history.Probe, Sample: &history.Sample{HashIndex: 7, Hash: hash, Epoch: uint64(epoch)}})
			}
		}
	}},
	{"the few who write all ask a node that is down for long", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.get("node-2", "a/x", 1001)
		s.get("node-3", "a/x", 1001)
		s.leads("node-1", 2)
		s.fault("kill-one", "kill-one-1", "node-2", true)
		for i := range 10 {
			s.info(s.call(history.Create, "node-2", history.Request{Key: "b/x", ID: "i" + text(uint64(i))}))
			s.wait(10_000)
		}
		s.fault("kill-one", "kill-one-1", "node-2", false)
		s.create("a/y", "w2", 1002)
	}},
	{"no write succeeds while faults strike whoever was seen to lead by nobody", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.leads("node-1", 2)
		s.strikes("pause-leader", "node-2", 5)
		s.create("a/y", "w2", 1002)
	}},
}

// leads adds a sample in which a node leads.
func (s *story) leads(node string, term uint64) {
	s.says(node, history.Sample{Role: "leader", Leader: node, Term: term})
}

// says adds a sample of a node.
func (s *story) says(node string, what history.Sample) {
	s.line(history.Event{Process: "probe", Node: node, Type: history.Probe, Sample: &what})
}

// strikes adds answers of two nodes, and then faults of one node, four seconds long and four seconds apart, while writes fail all the time.
func (s *story) strikes(kind, node string, times int) {
	s.get("node-2", "a/x", 1001)
	s.get("node-3", "a/x", 1001)
	for i := range times {
		n := text(uint64(i))
		s.fault(kind, kind+"-"+n, node, true)
		s.info(s.call(history.Create, "node-1", history.Request{Key: "b/x", ID: "i" + n}))
		s.wait(4_000)
		s.fault(kind, kind+"-"+n, node, false)
		s.info(s.call(history.Create, "node-1", history.Request{Key: "b/x", ID: "j" + n}))
		s.wait(4_000)
	}
}

// fault starts or stops a fault that has an effect.
func (s *story) fault(kind, name, node string, begins bool) {
	e := history.Event{Process: "nemesis", Type: history.Start, F: kind, Fault: &history.Fault{Name: name, Family: kind}}
	if node != "" {
		e.Fault.Nodes = []string{node}
	}
	if !begins {
		e.Type, e.Fault.Effect = history.Stop, "it was felt"
	}
	s.line(e)
}

func TestGoodHistoriesPass(t *testing.T) {
	for _, g := range good {
		t.Run(g.what, func(t *testing.T) {
			s := newStory(t)
			g.tell(s)
			report := check.Judge(s.history(), check.Options{})
			assert.Empty(t, broken(report), sentences(report))
			if assert.NotEqual(t, check.Broken, report.Verdict) && report.Verdict == check.Pass {
				assert.Contains(t, report.Sentence, fmt.Sprintf("no guarantee was broken in %d successful operations", report.Counts["operations.ok"]))
			}
		})
	}
}

func TestAFindingNamesTheFaultsInForce(t *testing.T) {
	s := newStory(t)
	s.create("a/x", "w1", 1001)
	s.fault("partition", "partition-leader-3", "node-1", true)
	s.update("a/x", "w2", 1001, 1002)
	s.get("node-1", "a/x", 1001)
	s.fault("partition", "partition-leader-3", "node-1", false)
	s.create("a/y", "w3", 1003)
	report := check.Judge(s.history(), check.Options{})
	_, first := report.First()
	assert.Equal(t, []string{"partition-leader-3"}, first.Faults)
	assert.Contains(t, report.Sentence, "register.O5: stale read: get a/x by client 3 on node-1 returned revision 1001")
	assert.Contains(t, report.Sentence, "(injected faults: partition-leader-3)")
	assert.Equal(t, int64(6), first.Lines[0], "the read's call is the decisive line")
}

func TestACheckerWithNothingToJudgeSaysSo(t *testing.T) {
	s := newStory(t)
	s.create("a/x", "w1", 1001)
	report := check.Judge(s.history(), check.Options{})
	assert.Equal(t, check.Pass, report.Verdict)
	seen := make(map[string]check.Verdict)
	for _, r := range report.Results {
		seen[r.Checker] = r.Verdict
	}
	assert.Equal(t, check.Unseen, seen["hash"])
	assert.Equal(t, check.Unseen, seen["heartbeat"])
	assert.Equal(t, check.Pass, seen["liveness"])
}

func TestANodeThatIsReadyOwesItsWatchesEverything(t *testing.T) {
	tell := func(ready bool) check.Report {
		s := newStory(t)
		s.create("a/x", "w1", 1001)
		s.watch("node-1", from(1000), "A:1001")
		s.create("a/y", "w2", 1002)
		s.line(history.Event{Process: "probe", Node: "node-1", Type: history.Probe, Sample: &history.Sample{Revision: 1002, Ready: ready, Final: true}})
		return check.Judge(s.history(), check.Options{NeedStreams: true})
	}
	assert.Equal(t, check.Invalid, tell(false).Verdict)
	report := tell(true)
	assert.Equal(t, check.Broken, report.Verdict)
	assert.Contains(t, report.Sentence, "D5: watches fell behind on node-1: the node is ready at revision 1002, but its unfiltered watches reached only revision 1001 instead of 1002")
}

func TestARunThatShowsNothingIsInvalid(t *testing.T) {
	options := map[string]check.Options{
		"too few operations":                {MinOperations: 100},
		"too few acknowledged writes":       {MinAcked: 100},
		"too few operations of a workload":  {Floors: map[string]int{"": 1, "list-": 1}},
		"replicas that nobody compared":     {Need: []string{"hash.D4"}},
		"identities that nobody counted":    {Need: []string{"identities.I1"}},
		"an election that nobody won":       {MinHolders: 1},
		"no fault at all":                   {NeedFaults: true},
		"a kind of fault that never was":    {Kinds: []string{"kill"}},
		"watches that did not come so far":  {NeedStreams: true},
		"a node without watches":            {NeedStreams: true, Nodes: []string{"node-1", "node-9"}},
		"traffic and writes, both too few ": {MinOperations: 100, MinAcked: 100},
	}
	for what, o := range options {
		s := newStory(t)
		s.create("a/x", "w1", 1001)
		s.create("a/y", "w2", 1002)
		s.watch("node-1", from(1000), "A:1001")
		assert.Equal(t, check.Invalid, check.Judge(s.history(), o).Verdict, what)
	}
	s := newStory(t)
	s.create("a/x", "w1", 1001)
	s.line(history.Event{Process: "nemesis", Type: history.Start, F: "kill", Fault: &history.Fault{Name: "kill-1", Family: "kill"}})
	s.create("a/y", "w2", 1002)
	s.line(history.Event{Process: "nemesis", Type: history.Stop, F: "kill", Fault: &history.Fault{Name: "kill-1"}})
	report := check.Judge(s.history(), check.Options{})
	assert.Equal(t, check.Invalid, report.Verdict, "a fault that nobody felt")
	assert.Contains(t, report.Sentence, "no kill fault had a visible effect (1 injected)")
}

func TestANodeThatEndedByItselfMayGoBackInWhatItAnswersFromCache(t *testing.T) {
	s := newStory(t)
	s.create("a/x", "w1", 1001)
	s.create("a/y", "w2", 1002)
	s.list("node-2", history.Request{Revision: "0"}, 1002, 1001, 1002)
	s.wait(10)
	ended := s.now
	s.list("node-2", history.Request{Revision: "0"}, 1001, 1001)
	assert.Equal(t, []string{"L2"}, broken(check.Judge(s.history(), check.Options{Ended: []check.End{{Node: "node-1", At: ended}}})))
	assert.Empty(t, broken(check.Judge(s.history(), check.Options{Ended: []check.End{{Node: "node-2", At: ended}}})))
}

func TestWhatWasNotLookedAtIsNoPass(t *testing.T) {
	for what, c := range map[string]struct {
		options check.Options
		verdict check.Verdict
		says    string
		tell    func(*story)
	}{
		"hashes that no two nodes told of one index": {check.Options{Need: []string{"hash.D4"}}, check.Invalid, "hash.D4", func(s *story) {
			s.says("node-1", history.Sample{HashIndex: 7, Hash: "aa"})
			s.says("node-1", history.Sample{HashIndex: 7, Hash: "aa"})
			s.says("node-2", history.Sample{HashIndex: 8, Hash: "bb"})
		}},
		"lists of an exact version that were all refused": {check.Options{Need: []string{"list.L1", "list.L4"}}, check.Invalid, "list.L4", func(s *story) {
			s.list("node-1", everything, 1001, 1001)
			s.fail(s.call(history.List, "node-1", history.Request{Revision: "1001", Match: "Exact"}), 410, "Expired")
		}},
		"watches that all ended at their beginning": {check.Options{Need: []string{"watch.W6"}}, check.Invalid, "watch.W6", func(s *story) {
			s.line(history.Event{Process: s.watching("node-1", 1001), Type: history.Seen, Change: &history.Change{Type: "ERROR", Code: 410, Reason: "Expired"}})
		}},
		"operations that the server refused to do": {check.Options{Floors: map[string]int{"": 5}}, check.Invalid, "served 1 operations", func(s *story) {
			for range 9 {
				s.fail(s.call(history.Get, "node-1", history.Request{Key: "a/x"}), 503, "ServiceUnavailable")
			}
		}},
		"writes of which nobody knows what became": {check.Options{MaxOpen: 0.5}, check.Unknown, "unknown outcome (9 of 10)", func(s *story) {
			for i := range 9 {
				s.info(s.call(history.Create, "node-1", history.Request{Key: "b/x", ID: "i" + text(uint64(i))}))
			}
		}},
	} {
		t.Run(what, func(t *testing.T) {
			s := newStory(t)
			s.create("a/x", "w1", 1001)
			c.tell(s)
			assert.Equal(t, check.Pass, check.Judge(s.history(), check.Options{}).Verdict)
			report := check.Judge(s.history(), c.options)
			assert.Equal(t, c.verdict, report.Verdict)
			assert.Contains(t, report.Sentence, c.says)
		})
	}
}

func TestOnlyWhatIsOldMayBeForgotten(t *testing.T) {
	tell := func(meanwhile func(*story)) []string {
		s := newStory(t)
		s.create("a/x", "w1", 1001)
		s.create("a/y", "w2", 1002)
		s.ok(s.call(history.List, "node-1", history.Request{Listing: "l1", Limit: 1}), s.page(1002, true, 1001))
		meanwhile(s)
		s.create("a/z", "w3", 1003)
		s.fail(s.call(history.Watch, "node-2", from(1002)), 410, "Expired")
		s.line(history.Event{Process: s.watching("node-2", 1002), Type: history.Seen, Change: &history.Change{Type: "ERROR", Code: 410, Reason: "Expired"}})
		s.fail(s.call(history.List, "node-2", history.Request{Revision: "1002", Match: "Exact"}), 410, "Expired")
		s.fail(s.call(history.List, "node-2", history.Request{Listing: "l1", Limit: 1, Page: 1}), 410, "Expired")
		s.fail(s.call(history.Watch, "node-2", from(900)), 410, "Expired") // from before any client saw a revision
		return broken(check.Judge(s.history(), check.Options{Remembers: true}))
	}
	killed := func(node string) func(*story) {
		return func(s *story) {
			s.fault("kill", "kill-1", node, true)
			s.fault("kill", "kill-1", node, false)
		}
	}
	all := []string{"L4", "L5", "W6"}
	assert.Equal(t, all, tell(func(*story) {}))
	assert.Equal(t, all, tell(killed("node-1")), "another node was killed")
	assert.Empty(t, tell(killed("node-2")))
	assert.Empty(t, tell(func(s *story) { s.wait(11_000) }))
}

// When all is calm, the right candidate holds the lease. During faults, and just after a candidate came, another one or none may hold it.
func TestCoordinatedLeasesOfTheRightCandidatesPass(t *testing.T) {
	s := newStory(t)
	s.stands("new", "1.2.0/1.2.0")
	p := s.watching("node-1", 1000)
	next := s.holds(p, 1001, 1000, slices.Repeat([]string{"new"}, 60)...)
	s.stands("old", "1.1.0/1.3.0")
	next = s.holds(p, next, 1000, slices.Repeat([]string{"new"}, 15)...)
	next = s.holds(p, next, 1000, slices.Repeat([]string{"old"}, 60)...)
	s.line(history.Event{Process: "nemesis", Type: history.Start, F: "kill", Fault: &history.Fault{Name: "kill-1", Family: "kill"}})
	s.info(s.call(history.List, "node-1", everything))
	s.wait(60_000)
	s.line(history.Event{Process: "nemesis", Type: history.Stop, F: "kill", Fault: &history.Fault{Name: "kill-1", Effect: "felt"}})
	s.leaves("old", "1.1.0/1.3.0")
	next = s.holds(p, next, 1000, "old", "")
	s.wait(20_000)
	next = s.holds(p, next, 1000, slices.Repeat([]string{"new"}, 60)...)
	// The last candidate leaves without releasing the lease. It may still renew until it is gone, and the lease is deleted once it has
	// expired.
	s.leaves("new", "1.2.0/1.2.0")
	next = s.holds(p, next, 1000, "new")
	s.wait(60_000)
	s.gone("e/lock", next)
	s.deliver(p, "D:"+text(next))
	report := check.Judge(s.history(), check.Options{})
	assert.Equal(t, check.Pass, report.Verdict, report.Sentence)
	for _, r := range report.Results {
		if r.Checker == "coordination" {
			assert.Equal(t, "3 stable periods (no faults, same LeaseCandidates) were checked", r.Note)
		}
	}
}

func TestNodesThatPublishThemselvesPass(t *testing.T) {
	for down, last := range [][]any{{"a", 1002, "b", 1005}, {"a", 1002, "c", 995, "b", 1005}} {
		s := newStory(t)
		s.list("node-1", everything, 1000)
		s.list("node-2", everything, 1000)
		s.census(1000, "a", 990, "b", 995)
		s.census(1010, last...)
		report := check.Judge(s.history(), check.Options{Need: []string{"identities.I1"}, Down: down})
		assert.Equal(t, check.Pass, report.Verdict, report.Sentence)
	}
}

func TestAHistoryOfWatchesAloneIsJudged(t *testing.T) {
	s := newStory(t)
	s.made("a/x", "w1", 1001)
	s.watch("node-1", from(1000), "A:1001")
	assert.Equal(t, check.Broken, check.Judge(s.history(), check.Options{}).Verdict)
	assert.Equal(t, check.Broken, check.Judge(&history.History{Streams: s.history().Streams}, check.Options{}).Verdict)
}

func TestTheMostUrgentFindingComesFirst(t *testing.T) {
	f := func(guarantee string, v check.Verdict, at int64) check.Finding {
		return check.Finding{Guarantee: guarantee, Verdict: v, Time: at}
	}
	report := check.Report{Results: []check.Result{
		{Checker: "a", Verdict: check.Broken, Findings: []check.Finding{f("D5", check.Invalid, 1), f("O5", check.Broken, 5)}},
		{Checker: "b", Verdict: check.Broken, Findings: []check.Finding{f("O7", check.Broken, 3), f("D1", check.Broken, 9)}},
	}}
	report.Sum()
	checker, first := report.First()
	assert.Equal(t, "b", checker)
	assert.Equal(t, f("D1", check.Broken, 9), *first)
	assert.Equal(t, []check.Finding{f("D1", check.Broken, 9), f("O7", check.Broken, 3), f("O5", check.Broken, 5), f("D5", check.Invalid, 1)}, report.Findings())
}
