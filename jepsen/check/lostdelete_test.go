package check_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/history"
)

// lostDelete creates a/x in revision 1001, and acknowledges a delete that has no effect.
func lostDelete(t *testing.T) *story {
	s := newStory(t)
	s.grouped("a/x", "w1", "red", 0, 1001)
	s.ok(s.call(history.Delete, "node-1", history.Request{Key: "a/x", ID: "w2"}), history.Answer{Version: &history.Version{UID: "uid-w1"}})
	return s
}

func TestALostDeleteIsReportedWithoutAWatchOfEverything(t *testing.T) {
	const both, mainOnly = true, false
	for _, c := range []struct {
		witness, guarantee string
		porcupine          bool
		tell               func(*story)
	}{
		{"a get", "D1", both, func(s *story) { s.get("node-2", "a/x", 1001) }},
		{"a get of one stale node", "O5", both, func(s *story) {
			s.get("node-2", "a/x", 1001)
			s.missing("node-1", "a/x")
		}},
		{"a list", "D1", both, func(s *story) { s.list("node-2", everything, 1001, 1001) }},
		{"a second page", "L5", both, func(s *story) {
			s.create("a/a", "w3", 1002)
			s.ok(s.call(history.List, "node-1", history.Request{Listing: "l1", Limit: 1}), s.page(1002, true, 1002))
			s.ok(s.call(history.List, "node-2", history.Request{Listing: "l1", Limit: 1, Page: 1}), s.page(1002, false, 1001))
			s.create("a/b", "w4", 1003)
		}},
		{"AlreadyExists", "O7", both, func(s *story) {
			s.fail(s.call(history.Create, "node-2", history.Request{Key: "a/x", ID: "w3"}), 409, "AlreadyExists")
		}},
		{"an update", "D1", both, func(s *story) { s.grouped("a/x", "w3", "red", 1001, 1002) }},
		{"a second delete", "O4", both, func(s *story) { s.delete("a/x", "w3", 1002) }},
		{"initial events", "W8", both, func(s *story) { s.watch("node-2", history.Request{Initial: true}, "A:1001", "I:1001") }},
		{"a get beside a create with an unknown outcome", "D1", both, func(s *story) {
			s.info(s.call(history.Create, "node-1", history.Request{Key: "a/x", ID: "w3"}))
			s.get("node-2", "a/x", 1001)
		}},
		{"a stale list at a later revision", "L2", mainOnly, func(s *story) {
			s.create("a/y", "w3", 1002)
			s.list("node-2", history.Request{Revision: "0"}, 1002, 1001, 1002)
		}},
		{"a watch with a selector", "W3", mainOnly, func(s *story) {
			s.create("a/y", "w3", 1002)
			s.watch("node-2", history.Request{Revision: "1001", Group: "red"}, "B:1002")
		}},
		{"more gets than porcupine takes", "D1", mainOnly, func(s *story) {
			for range 1001 {
				s.get("node-2", "a/x", 1001)
			}
		}},
		{"more gets at once than porcupine takes", "D1", mainOnly, func(s *story) {
			var calls []string
			for range 100 {
				calls = append(calls, s.call(history.Get, "node-2", history.Request{Key: "a/x"}))
			}
			for _, p := range calls {
				s.ok(p, history.Answer{Version: s.see(1001)})
			}
		}},
	} {
		t.Run(c.witness, func(t *testing.T) {
			s := lostDelete(t)
			c.tell(s)
			report := check.Judge(s.history(), check.Options{})
			assert.Equal(t, []string{c.guarantee}, broken(report), sentences(report))
			assert.Equal(t, check.Broken, mainChecker(s.history()).Verdict)
			second, _ := check.PorcupineAlone(s.history(), "a/x")
			assert.Equal(t, c.porcupine, second.Verdict == check.Broken)
			t.Log(report.Sentence)
		})
	}
}

func TestADeletedObjectMayStillBeSeenInEarlierStates(t *testing.T) {
	s := lostDelete(t)
	s.ok(s.call(history.Get, "node-2", history.Request{Key: "a/x", Revision: "0"}), history.Answer{Version: s.see(1001)})
	s.list("node-2", history.Request{Revision: "0"}, 1001, 1001)
	s.list("node-2", history.Request{Revision: "1001", Match: "Exact"}, 1001, 1001)
	s.watch("node-2", history.Request{Revision: "0", Initial: true}, "A:1001", "I:1001")
	s.watch("node-2", from(1000), "A:1001", "B:1001")
	report := check.Judge(s.history(), check.Options{})
	assert.Equal(t, check.Pass, report.Verdict, sentences(report))
}

func TestFinalizersKeepADeletedObject(t *testing.T) {
	s := newStory(t)
	s.appended("a/x", "w1", "e1", 1001, "e1")
	marked := s.made("a/x", "w1", 1002)
	for _, id := range []string{"w2", "w3"} {
		s.ok(s.call(history.Delete, "node-1", history.Request{Key: "a/x", ID: id}), history.Answer{Version: marked})
		s.get("node-2", "a/x", 1002)
	}
	report := check.Judge(s.history(), check.Options{})
	assert.Equal(t, check.Pass, report.Verdict, sentences(report))

	s.get("node-2", "a/x", 1001)
	assert.Equal(t, check.Broken, mainChecker(s.history()).Verdict, "the mark was lost")
	second, _ := check.PorcupineAlone(s.history(), "a/x")
	assert.Equal(t, check.Broken, second.Verdict, "the mark was lost")
}

func TestADeleteWithAnUnknownOutcomeExplainsOnlyOneDeletion(t *testing.T) {
	s := newStory(t)
	s.create("a/x", "w1", 1001)
	s.info(s.call(history.Delete, "node-1", history.Request{Key: "a/x", ID: "w2"}))
	s.gone("a/x", 1002)
	s.create("a/x", "w3", 1003)
	assert.Equal(t, check.Pass, check.Judge(s.history(), check.Options{}).Verdict)

	s.missing("node-2", "a/x")
	assert.Equal(t, []string{"D1"}, broken(mainChecker(s.history())))
}

func TestAnObjectThatNoClientSawIsDeletedOnlyOnce(t *testing.T) {
	s := newStory(t)
	for _, id := range []string{"w1", "w2"} {
		s.info(s.call(history.Create, "node-1", history.Request{Key: "a/x", ID: id}))
	}
	for _, id := range []string{"w3", "w4"} {
		s.ok(s.call(history.Delete, "node-1", history.Request{Key: "a/x", ID: id}), history.Answer{Version: &history.Version{UID: "uid-w1"}})
	}
	assert.Equal(t, []string{"O4"}, broken(mainChecker(s.history())))
	second, _ := check.PorcupineAlone(s.history(), "a/x")
	assert.Equal(t, check.Broken, second.Verdict)
}
