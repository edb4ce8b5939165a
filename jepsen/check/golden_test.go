package check_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/history"
)

var everything = history.Request{}

func from(revision uint64) history.Request {
	return history.Request{Revision: text(revision), Bookmark: true}
}

// Each history breaks one guarantee, or one and those that explain it. The report must name exactly these.
var bad = []struct {
	guarantee string
	what      string
	tell      func(*story)
}{
	{"V1", "an answer has a version that is no number", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.ok(s.call(history.Get, "node-1", history.Request{Key: "a/x"}), history.Answer{Malformed: `resourceVersion "01001"`})
	}},
	{"V1", "an event has a version that is no number", func(s *story) {
		p := s.call(history.Watch, "node-1", from(1000))
		s.ok(p, history.Answer{})
		s.line(history.Event{Process: p, Type: history.Seen, Change: &history.Change{Type: "ADDED", Malformed: `resourceVersion "0"`}})
	}},
	{"V2", "two writes of different objects are acked with one revision", func(s *story) {
		a := s.call(history.Create, "node-1", history.Request{Key: "a/x", ID: "w1"})
		b := s.call(history.Create, "node-2", history.Request{Key: "a/y", ID: "w2"})
		s.ok(a, history.Answer{Version: s.made("a/x", "w1", 1001)})
		s.ok(b, history.Answer{Version: s.made("a/y", "w2", 1001)})
	}},
	{"V2", "two readers see different contents of one revision", func(s *story) {
		p := s.call(history.Create, "node-1", history.Request{Key: "a/x", ID: "w1"})
		s.info(p)
		s.made("a/x", "w1", 1001)
		s.get("node-1", "a/x", 1001)
		other := *s.see(1001)
		other.Digest++
		s.ok(s.call(history.Get, "node-2", history.Request{Key: "a/x"}), history.Answer{Version: &other})
	}},
	{"V3", "a write called after another was acked has a lesser revision", func(s *story) {
		s.create("a/x", "w1", 1002)
		s.create("a/y", "w2", 1001)
	}},
	{"V3", "a write has a lower revision than one that a reader saw before", func(s *story) {
		p := s.call(history.Create, "node-1", history.Request{Key: "a/x", ID: "w1"})
		s.made("a/x", "w1", 1005)
		s.get("node-2", "a/x", 1005)
		s.create("a/y", "w2", 1002)
		s.ok(p, history.Answer{Version: s.see(1005)})
	}},
	{"V4", "a node goes back to an older state than it has answered with", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.create("a/y", "w2", 1002)
		s.list("node-2", everything, 1002, 1001, 1002)
		s.list("node-2", history.Request{Revision: "1001"}, 1001, 1001)
	}},
	{"V4", "a node returns an older state after another node was killed", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.create("a/y", "w2", 1002)
		s.create("a/z", "w3", 1003)
		s.list("node-2", history.Request{Revision: "1002"}, 1003, 1001, 1002, 1003)
		s.fault("kill", "kill-1", "node-1", true)
		s.fault("kill", "kill-1", "node-1", false)
		s.list("node-2", history.Request{Revision: "1001", Match: "NotOlderThan"}, 1002, 1001, 1002)
	}},
	{"V5", "a write that changes nothing makes a new version", func(s *story) {
		s.create("a/x", "w1", 1001)
		p := s.call(history.Update, "node-1", history.Request{Key: "a/x", ID: "w1", Same: true, Revision: "1001"})
		s.ok(p, history.Answer{Version: s.see(1001)})
		s.made("a/x", "w1", 1002)
		s.watch("node-1", from(1000), "A:1001", "M:1002")
	}},
	{"V5", "a write that changes nothing is answered with another version", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.update("a/x", "w2", 1001, 1002)
		p := s.call(history.Update, "node-1", history.Request{Key: "a/x", ID: "w1", Same: true, Revision: "1001"})
		s.ok(p, history.Answer{Version: s.see(1002)})
	}},
	{"O1", "a create succeeds where the object is", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.create("a/x", "w2", 1002)
	}},
	{"O1", "a create makes an object with another holder than it sent", func(s *story) {
		s.written(history.Create, history.Request{Key: "a/x", ID: "w1", Holder: "a"}, history.Version{Holder: "b"}, 1001)
	}},
	{"O2", "an update replaces another version than it demanded", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.update("a/x", "w2", 1001, 1002)
		s.update("a/x", "w3", 1001, 1003)
	}},
	{"O2", "a PUT without a version replaces", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.ok(s.call(history.Put, "node-1", history.Request{Key: "a/x", ID: "w2"}), history.Answer{Version: s.made("a/x", "w2", 1002)})
	}},
	{"O2", "an update leaves the group as it was", func(s *story) {
		s.written(history.Create, history.Request{Key: "a/x", ID: "w1", Group: "red"}, history.Version{Group: "red"}, 1001)
		s.written(history.Update, history.Request{Key: "a/x", ID: "w2", Group: "blue", Revision: "1001"}, history.Version{Group: "red"}, 1002)
	}},
	{"O2", "an update that names a uid makes the object anew", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.delete("a/x", "w2", 1002)
		s.written(history.Update, history.Request{Key: "a/x", ID: "w3", Revision: "1001", UID: "uid-w1"}, history.Version{}, 1003)
		s.watch("node-1", from(1000), "A:1001", "D:1002", "A:1003")
	}},
	{"O3", "a patch undoes what was written since its server read the object", func(s *story) {
		s.written(history.Create, history.Request{Key: "a/x", ID: "w1", Group: "red", Holder: "a"}, history.Version{Group: "red", Holder: "a"}, 1001)
		s.written(history.Patch, history.Request{Key: "a/x", ID: "w2", Group: "blue", Holder: "a"}, history.Version{Group: "blue", Holder: "a"}, 1002)
		s.written(history.Patch, history.Request{Key: "a/x", ID: "w3", Holder: "b"}, history.Version{Group: "red", Holder: "b"}, 1003)
	}},
	{"O3", "a patch with a precondition changes another version", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.update("a/x", "w2", 1001, 1002)
		s.ok(s.call(history.Patch, "node-1", history.Request{Key: "a/x", ID: "w3", Revision: "1001"}), history.Answer{Version: s.made("a/x", "w3", 1003)})
	}},
	{"O3", "an appended element is lost by the next append", func(s *story) {
		s.appended("a/x", "w1", "e1", 1001, "e1")
		s.appended("a/x", "w2", "e2", 1002, "e1", "e2")
		s.appended("a/x", "w3", "e3", 1003, "e1", "e3")
	}},
	{"O3", "elements change places", func(s *story) {
		s.appended("a/x", "w1", "e1", 1001, "e1")
		s.appended("a/x", "w2", "e2", 1002, "e1", "e2")
		s.appended("a/x", "w3", "e3", 1003, "e2", "e1", "e3")
	}},
	{"O4", "a delete removes another version than it demanded", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.update("a/x", "w2", 1001, 1002)
		p := s.call(history.Delete, "node-1", history.Request{Key: "a/x", ID: "w3", Revision: "1001"})
		s.ok(p, history.Answer{Version: s.gone("a/x", 1003)})
		s.watch("node-1", from(1000), "A:1001", "M:1002", "D:1003")
	}},
	{"O4", "a delete removes another object", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.create("a/y", "w2", 1002)
		p := s.call(history.Delete, "node-1", history.Request{Key: "a/x", ID: "w3"})
		s.ok(p, history.Answer{Version: s.gone("a/y", 1003)})
		s.watch("node-1", from(1000), "A:1001", "A:1002", "D:1003")
	}},
	{"O5", "a read shows another object", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.create("a/y", "w2", 1002)
		s.ok(s.call(history.Get, "node-1", history.Request{Key: "a/x"}), history.Answer{Version: s.see(1002)})
	}},
	{"O5", "a read is older than an acknowledged write", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.update("a/x", "w2", 1001, 1002)
		s.get("node-2", "a/x", 1001)
		s.create("a/y", "w3", 1003)
	}},
	{"O5", "a read is older than what an earlier read has shown", func(s *story) {
		s.create("a/x", "w1", 1001)
		p := s.call(history.Update, "node-1", history.Request{Key: "a/x", ID: "w2", Revision: "1001"})
		s.made("a/x", "w2", 1002)
		s.get("node-1", "a/x", 1002)
		s.get("node-2", "a/x", 1001)
		s.ok(p, history.Answer{Version: s.see(1002)})
	}},
	{"O5", "a read is older than what a watch has shown", func(s *story) {
		s.create("a/x", "w1", 1001)
		p := s.call(history.Update, "node-1", history.Request{Key: "a/x", ID: "w2", Revision: "1001"})
		s.made("a/x", "w2", 1002)
		s.watch("node-1", from(1000), "A:1001", "M:1002")
		s.get("node-2", "a/x", 1001)
		s.ok(p, history.Answer{Version: s.see(1002)})
	}},
	{"O5", "a read shows a write before it was called", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.made("a/x", "w2", 1002)
		s.get("node-1", "a/x", 1002)
		p := s.call(history.Update, "node-1", history.Request{Key: "a/x", ID: "w2", Revision: "1001"})
		s.ok(p, history.Answer{Version: s.see(1002)})
	}},
	{"O6", "an object changes its uid", func(s *story) {
		s.create("a/x", "w1", 1001)
		v := s.current["a/x"]
		v.UID = "other"
		s.current["a/x"] = v
		s.update("a/x", "w2", 1001, 1002)
	}},
	{"O6", "an object made anew has the uid of the one before", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.delete("a/x", "w2", 1002)
		s.current["a/x"] = history.Version{Key: "a/x", UID: "uid-w1", Created: 100}
		s.create("a/x", "w3", 1003)
		s.watch("node-1", from(1000), "A:1001", "D:1002", "A:1003")
	}},
	{"O6", "an object changes its creationTimestamp", func(s *story) {
		s.create("a/x", "w1", 1001)
		v := s.current["a/x"]
		v.Created++
		s.current["a/x"] = v
		s.update("a/x", "w2", 1001, 1002)
	}},
	{"O7", "404 although the object is there", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.missing("node-2", "a/x")
		s.create("a/y", "w2", 1002)
	}},
	{"O7", "AlreadyExists although the object is gone", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.delete("a/x", "w2", 1002)
		s.fail(s.call(history.Create, "node-2", history.Request{Key: "a/x", ID: "w3"}), 409, "AlreadyExists")
		s.watch("node-1", from(1000), "A:1001", "D:1002")
	}},
	{"O7", "Conflict although the version demanded is the current one", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.fail(s.call(history.Update, "node-2", history.Request{Key: "a/x", ID: "w2", Revision: "1001"}), 409, "Conflict")
	}},
	{"O7", "422 for a PUT without a version although the object is gone", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.delete("a/x", "w2", 1002)
		s.fail(s.call(history.Put, "node-2", history.Request{Key: "a/x", ID: "w3"}), 422, "Invalid")
		s.watch("node-1", from(1000), "A:1001", "D:1002")
	}},
	{"O7", "Conflict although the uid demanded is that of the object", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.fail(s.call(history.Delete, "node-2", history.Request{Key: "a/x", ID: "w2", UID: "uid-w1"}), 409, "Conflict")
	}},
	{"O7", "a patch of the object's own uid is refused as one of another", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.fail(s.call(history.Patch, "node-2", history.Request{Key: "a/x", ID: "w2", UID: "uid-w1"}), 422, "Invalid")
	}},
	{"O7", "Conflict although nothing was demanded", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.fail(s.call(history.Delete, "node-2", history.Request{Key: "a/x", ID: "w2"}), 409, "Conflict")
	}},
	{"O7", "404 for a PUT, which creates what is not there", func(s *story) {
		s.create("a/y", "w1", 1001)
		s.fail(s.call(history.Put, "node-2", history.Request{Key: "a/x", ID: "w2"}), 404, "NotFound")
	}},
	{"O5", "a read finds nothing where it asked for a state in which the object was there", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.fail(s.call(history.Get, "node-2", history.Request{Key: "a/x", Revision: "1001"}), 404, "NotFound")
	}},
	{"O3", "a patch makes an object", func(s *story) {
		s.written(history.Patch, history.Request{Key: "a/x", ID: "w1"}, history.Version{}, 1001)
	}},
	{"O7", "a write with which nothing is wrong is refused as invalid", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.fail(s.call(history.Update, "node-2", history.Request{Key: "a/x", ID: "w2", Revision: "1001"}), 422, "Invalid")
	}},
	{"O7", "a reader who may read is told that he may not", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.fail(s.call(history.List, "node-2", everything), 401, "Unauthorized")
	}},
	{"L1", "a default list is older than an acknowledged write", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.create("a/y", "w2", 1002)
		s.list("node-2", everything, 1001, 1001)
		s.create("a/z", "w3", 1003)
	}},
	{"L1", "a default list is older than an earlier one", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.list("node-1", everything, 1005, 1001)
		s.list("node-2", everything, 1004, 1001)
		s.create("a/y", "w2", 1006)
	}},
	{"L1", "a list shows an old version among new ones", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.update("a/x", "w2", 1001, 1002)
		s.create("a/y", "w3", 1003)
		s.list("node-2", everything, 1003, 1001, 1003)
		s.create("a/z", "w4", 1004)
	}},
	{"L1", "a list lacks an object", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.create("a/y", "w2", 1002)
		s.list("node-2", everything, 1002, 1002)
		s.create("a/z", "w3", 1003)
	}},
	{"L1", "a list shows what is gone", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.delete("a/x", "w2", 1002)
		s.list("node-2", everything, 1002, 1001)
		s.create("a/z", "w3", 1003)
		s.watch("node-1", from(1000), "A:1001", "D:1002", "A:1003")
	}},
	{"L1", "a list with a selector shows another group", func(s *story) {
		s.grouped("a/x", "w1", "red", 0, 1001)
		s.grouped("a/y", "w2", "blue", 0, 1002)
		s.list("node-2", history.Request{Group: "red"}, 1002, 1001, 1002)
	}},
	{"L2", "a list from cache is not whole", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.create("a/y", "w2", 1002)
		s.list("node-2", history.Request{Revision: "0"}, 1002, 1002)
	}},
	{"L2", "lists from one node's cache go back", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.create("a/y", "w2", 1002)
		s.list("node-2", history.Request{Revision: "0"}, 1002, 1001, 1002)
		s.list("node-2", history.Request{Revision: "0"}, 1001, 1001)
	}},
	{"L2", "lists from one node's cache go back while faults are done to it that it survives", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.create("a/y", "w2", 1002)
		s.list("node-2", history.Request{Revision: "0"}, 1002, 1001, 1002)
		for _, kind := range []string{"pause", "slow-disk", "clock-jump", "overload"} {
			s.fault(kind, kind+"-1", "node-2", true)
			s.fault(kind, kind+"-1", "node-2", false)
		}
		s.list("node-2", history.Request{Revision: "0"}, 1001, 1001)
	}},
	{"L2", "a list from cache is of the future", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.list("node-2", history.Request{Revision: "0"}, 1002, 1001)
		s.create("a/y", "w2", 1002)
	}},
	{"L3", "a list is older than the revision demanded", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.create("a/y", "w2", 1002)
		s.list("node-2", history.Request{Revision: "1002", Match: "NotOlderThan"}, 1001, 1001)
	}},
	{"L3", "a list not older than a revision lacks an object", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.create("a/y", "w2", 1002)
		s.create("b/z", "w3", 1003)
		s.list("node-2", history.Request{Key: "a/", Revision: "1001", Match: "NotOlderThan"}, 1003, 1002)
	}},
	{"L4", "a list is not of the exact revision demanded", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.create("a/y", "w2", 1002)
		s.list("node-2", history.Request{Revision: "1001", Match: "Exact"}, 1002, 1001, 1002)
	}},
	{"L4", "a list of an exact revision shows a later state", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.update("a/x", "w2", 1001, 1002)
		s.list("node-2", history.Request{Revision: "1001", Match: "Exact"}, 1001, 1002)
	}},
	{"L5", "pages of one list are of two revisions", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.create("a/y", "w2", 1002)
		s.ok(s.call(history.List, "node-1", history.Request{Listing: "l1", Limit: 1}), s.page(1002, true, 1001))
		s.create("a/z", "w3", 1003)
		s.ok(s.call(history.List, "node-2", history.Request{Listing: "l1", Limit: 5, Page: 1}), s.page(1003, false, 1002, 1003))
	}},
	{"L5", "an object falls between two pages", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.create("a/y", "w2", 1002)
		s.create("a/z", "w3", 1003)
		s.ok(s.call(history.List, "node-1", history.Request{Listing: "l1", Limit: 1}), s.page(1003, true, 1001))
		s.ok(s.call(history.List, "node-2", history.Request{Listing: "l1", Limit: 5, Page: 1}), s.page(1003, false, 1003))
		s.create("a/zz", "w4", 1004)
	}},
	{"L5", "an object is on two pages", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.create("a/y", "w2", 1002)
		s.ok(s.call(history.List, "node-1", history.Request{Listing: "l1", Limit: 1}), s.page(1002, true, 1001))
		s.ok(s.call(history.List, "node-2", history.Request{Listing: "l1", Limit: 5, Page: 1}), s.page(1002, false, 1001, 1002))
	}},
	{"W1", "events come in another order than their revisions", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.create("a/y", "w2", 1002)
		s.create("a/z", "w3", 1003)
		s.grouped("a/r", "w4", "red", 0, 1004)
		s.grouped("a/s", "w5", "red", 0, 1005)
		s.watch("node-1", from(1000), "A:1001", "A:1002", "A:1003", "A:1004", "A:1005")
		s.watch("node-2", history.Request{Revision: "1003", Key: "a/"}, "A:1005", "A:1004")
	}},
	{"W1", "two changes of one object are delivered in the wrong order", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.update("a/x", "w2", 1001, 1002)
		s.update("a/x", "w3", 1002, 1003)
		s.watch("node-1", from(1000), "A:1001", "M:1003", "M:1002")
	}},
	{"W2", "an event comes twice", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.watch("node-1", from(1000), "A:1001", "A:1001")
	}},
	{"W2", "a resumed stream repeats the event that it resumes after", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.update("a/x", "w2", 1001, 1002)
		s.watch("node-1", from(1001), "A:1001", "M:1002")
	}},
	{"W3", "a stream skips an event", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.create("a/y", "w2", 1002)
		s.create("a/z", "w3", 1003)
		s.watch("node-1", from(1000), "A:1001", "A:1003")
	}},
	{"W3", "a stream with a selector is not told that an object left", func(s *story) {
		s.grouped("a/x", "w1", "red", 0, 1001)
		s.grouped("a/x", "w2", "blue", 1001, 1002)
		s.grouped("a/y", "w3", "red", 0, 1003)
		s.watch("node-1", history.Request{Revision: "1000", Group: "red"}, "A:1001", "A:1003")
	}},
	{"W4", "a stream shows what nobody wrote", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.made("a/x", "w2", 1002)
		s.watch("node-1", from(1000), "A:1001", "M:1002")
	}},
	{"W4", "a stream shows other content than was written", func(s *story) {
		s.create("a/x", "w1", 1001)
		v := *s.see(1001)
		v.Digest++
		s.versions[1001] = v
		s.watch("node-1", from(1000), "A:1001")
	}},
	{"W4", "a deletion shows other content than the object had", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.delete("a/x", "w2", 1002)
		v := *s.see(1002)
		v.Digest++
		s.versions[1002] = v
		s.watch("node-1", from(1000), "A:1001", "D:1002")
	}},
	{"W4", "an object that leaves the selection is shown as it is afterwards", func(s *story) {
		s.grouped("a/x", "w1", "red", 0, 1001)
		s.grouped("a/x", "w2", "blue", 1001, 1002)
		s.watch("node-1", history.Request{Revision: "1000", Group: "red"}, "A:1001", "D:1002")
	}},
	{"W4", "a stream shows a deletion that nobody asked for", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.gone("a/x", 1002)
		s.watch("node-1", from(1000), "A:1001", "D:1002")
	}},
	{"W4", "a stream shows a write before it was called", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.made("a/x", "w2", 1002)
		s.watch("node-1", from(1000), "A:1001", "M:1002")
		p := s.call(history.Update, "node-1", history.Request{Key: "a/x", ID: "w2", Revision: "1001"})
		s.ok(p, history.Answer{Version: s.see(1002)})
	}},
	{"W5", "a change is told as an addition", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.update("a/x", "w2", 1001, 1002)
		s.watch("node-1", from(1000), "A:1001", "A:1002")
	}},
	{"W5", "an object that enters the selection is told as changed", func(s *story) {
		s.grouped("a/x", "w1", "blue", 0, 1001)
		s.grouped("a/x", "w2", "red", 1001, 1002)
		s.watch("node-1", history.Request{Revision: "1000", Group: "red"}, "M:1002")
	}},
	{"W6", "a resumed stream begins after a gap", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.update("a/x", "w2", 1001, 1002)
		s.update("a/x", "w3", 1002, 1003)
		s.watch("node-1", from(1001), "M:1003")
	}},
	{"W6", "a resumed watch of one namespace misses a deletion", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.create("b/x", "w2", 1002)
		s.delete("a/x", "w3", 1003)
		s.create("a/y", "w4", 1004)
		s.watch("node-1", from(1000), "A:1001", "A:1002", "D:1003", "A:1004")
		s.watch("node-2", history.Request{Key: "a/", Revision: "1002"}, "A:1004")
	}},
	{"W7", "a bookmark is ahead of what was delivered", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.create("a/y", "w2", 1002)
		s.watch("node-1", from(1000), "A:1001", "B:1002")
	}},
	{"W7", "a watch that is ahead of itself is no evidence of what did not happen", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.delete("a/x", "w2", 1002)
		s.create("a/x", "w3", 1003)
		s.list("node-2", everything, 1003, 1003)
		s.watch("node-1", from(1000), "A:1001", "B:1003")
	}},
	{"W7", "an event follows the bookmark that covers it", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.create("a/y", "w2", 1002)
		s.watch("node-1", from(1000), "A:1001", "B:1002", "A:1002")
	}},
	{"W7", "bookmarks go back", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.watch("node-1", from(1000), "A:1001", "B:1005", "B:1004")
		s.create("a/y", "w2", 1006)
	}},
	{"W7", "a bookmark is ahead of the store", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.watch("node-1", from(1000), "A:1001", "B:1002")
		s.create("a/y", "w2", 1002)
	}},
	{"W8", "initial events lack an object", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.create("a/y", "w2", 1002)
		s.watch("node-1", history.Request{Initial: true, Bookmark: true, Match: "NotOlderThan"}, "A:1001", "I:1002")
	}},
	{"W8", "initial events are older than an acknowledged write", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.create("a/y", "w2", 1002)
		s.watch("node-1", history.Request{Initial: true, Bookmark: true, Match: "NotOlderThan"}, "A:1001", "I:1001", "A:1002")
	}},
	{"W8", "initial events are older than demanded", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.create("a/y", "w2", 1002)
		s.watch("node-1", history.Request{Revision: "1002", Initial: true, Bookmark: true, Match: "NotOlderThan"}, "A:1001", "I:1001", "A:1002")
	}},
	{"W9", "a stream from the future shows the past", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.watch("node-1", from(1005), "A:1001")
	}},
	{"W9", "a stream from the future gets an old bookmark", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.watch("node-1", from(1005), "B:1002")
	}},
	{"W10", "a reader that was slow is not told of an event", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.create("a/y", "w2", 1002)
		s.create("a/z", "w3", 1003)
		p := s.call(history.Watch, "node-1", from(1000))
		s.ok(p, history.Answer{})
		s.deliver(p, "A:1001")
		s.wait(20_000)
		s.deliver(p, "A:1003")
	}},
	{"W10", "a slow reader of one group misses that an object left it", func(s *story) {
		s.grouped("a/x", "w1", "red", 0, 1001)
		s.grouped("a/x", "w2", "blue", 1001, 1002)
		s.grouped("a/y", "w3", "red", 0, 1003)
		p := s.call(history.Watch, "node-1", history.Request{Revision: "1000", Group: "red"})
		s.ok(p, history.Answer{})
		s.deliver(p, "A:1001")
		s.wait(8_000)
		s.deliver(p, "A:1003")
	}},
	{"W11", "a watch shows a write that is gone later", func(s *story) {
		s.create("a/x", "w1", 1001)
		p := s.call(history.Update, "node-1", history.Request{Key: "a/x", ID: "w2", Revision: "1001"})
		s.made("a/x", "w2", 1002)
		s.watch("node-1", from(1000), "A:1001", "M:1002")
		s.info(p)
		s.list("node-1", everything, 1003, 1001)
		s.list("node-2", everything, 1003, 1001)
	}},
	{"W11", "an object that only a watch showed is gone at the end", func(s *story) {
		s.create("a/x", "w1", 1001)
		p := s.call(history.Create, "node-1", history.Request{Key: "a/y", ID: "w2"})
		s.made("a/y", "w2", 1002)
		s.watch("node-2", from(1000), "A:1001", "A:1002")
		s.info(p)
		s.list("node-1", everything, 1002, 1001)
	}},
	{"A1", "one create makes two objects", func(s *story) {
		p := s.call(history.Create, "node-1", history.Request{Key: "a/", ID: "w1", Generate: true})
		s.ok(p, history.Answer{Version: s.made("a/x-1", "w1", 1001)})
		s.current["a/x-2"] = history.Version{Key: "a/x-2", UID: "another"}
		s.made("a/x-2", "w1", 1002)
		s.list("node-2", everything, 1002, 1001, 1002)
	}},
	{"A1", "one delete is done twice", func(s *story) {
		s.create("a/x", "w1", 1001)
		a := s.call(history.Delete, "node-1", history.Request{Key: "a/x", ID: "w2"})
		b := s.call(history.Delete, "node-2", history.Request{Key: "a/x", ID: "w3"})
		gone := s.gone("a/x", 1002)
		s.ok(a, history.Answer{Version: gone})
		s.ok(b, history.Answer{Version: gone})
		s.watch("node-1", from(1000), "A:1001", "D:1002")
	}},
	{"A1", "one append stands there twice", func(s *story) {
		s.appended("a/x", "w1", "e1", 1001, "e1")
		s.appended("a/x", "w2", "e2", 1002, "e1", "e2", "e2")
	}},
	{"A2", "a write that was refused takes effect", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.fail(s.call(history.Update, "node-1", history.Request{Key: "a/x", ID: "w2", Revision: "1001"}), 503, "ServiceUnavailable")
		s.made("a/x", "w2", 1002)
		s.get("node-2", "a/x", 1002)
	}},
	{"A2", "a delete that was refused takes effect", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.fail(s.call(history.Delete, "node-1", history.Request{Key: "a/x", ID: "w2"}), 503, "ServiceUnavailable")
		s.gone("a/x", 1002)
		s.watch("node-1", from(1000), "A:1001", "D:1002")
	}},
	{"A2 A4", "a create is refused because of the object that it made", func(s *story) {
		s.fail(s.call(history.Create, "node-2", history.Request{Key: "a/x", ID: "w1"}), 409, "AlreadyExists")
		s.made("a/x", "w1", 1001)
		s.get("node-1", "a/x", 1001)
	}},
	{"A2 A4", "a delete does not find what it deleted", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.fail(s.call(history.Delete, "node-2", history.Request{Key: "a/x", ID: "w2"}), 404, "NotFound")
		s.gone("a/x", 1002)
		s.watch("node-1", from(1000), "A:1001", "D:1002")
	}},
	{"A3", "a write that may be done is answered with Retry-After", func(s *story) {
		p := s.call(history.Create, "node-1", history.Request{Key: "a/x", ID: "w1"})
		s.line(history.Event{Process: p, Type: history.Info, Answer: &history.Answer{Code: 504, Reason: "Timeout", RetryAfter: true}})
	}},
	{"A3", "a write that was answered with Retry-After takes effect", func(s *story) {
		p := s.call(history.Create, "node-1", history.Request{Key: "a/x", ID: "w1"})
		s.line(history.Event{Process: p, Type: history.Fail, Answer: &history.Answer{Code: 503, RetryAfter: true}})
		s.made("a/x", "w1", 1001)
		s.get("node-2", "a/x", 1001)
	}},
	{"E1", "a holder comes back without a takeover", func(s *story) {
		s.held("a", 0, 0, 1001)
		s.held("b", 1, 1001, 1002)
		s.held("a", 1, 1002, 1003)
		s.lead("e1", "a/x", "a", s.now)
	}},
	{"E1", "transitions fall", func(s *story) {
		s.held("a", 3, 0, 1001)
		s.held("a", 2, 1001, 1002)
		s.lead("e1", "a/x", "a", s.now)
	}},
	{"E2", "two electors lead at once", func(s *story) {
		s.lead("e1", "a/x", "a", 1000)
		s.lead("e2", "a/x", "b", 2000)
		s.yield("e1", "a/x", "a", 3000)
		s.yield("e2", "a/x", "b", 4000)
	}},
	{"E2", "an elector that is cut off believes in its lease until after another took it", func(s *story) {
		cut := func(what history.Type, process string, at int64) {
			s.line(history.Event{Process: process, Type: what, Tenure: &history.Tenure{Key: "a/x", Holder: process, Client: process, At: at, Cut: process == "e1"}})
		}
		cut(history.Lead, "e1", 1000)
		cut(history.Yield, "e1", 5000)
		cut(history.Lead, "e1", 6000)
		cut(history.Lead, "e2", 9000)
		cut(history.Yield, "e1", 9500)
		cut(history.Yield, "e2", 12_000)
	}},
	{"D1", "an acknowledged write is gone at the end", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.update("a/x", "w2", 1001, 1002)
		s.list("node-1", everything, 1005, 1001)
		s.list("node-2", everything, 1005, 1001)
	}},
	{"D1", "an acknowledged object is gone at the end", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.create("a/y", "w2", 1002)
		s.list("node-1", everything, 1005, 1001)
	}},
	{"D1", "the store is at an older revision at the end", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.update("a/x", "w2", 1001, 1002)
		s.list("node-1", everything, 1001, 1001)
	}},
	{"D1", "an acknowledged deletion was not made", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.list("node-1", everything, 1001, 1001)
		p := s.call(history.Delete, "node-1", history.Request{Key: "a/x", ID: "w2"})
		s.ok(p, history.Answer{Version: &history.Version{Key: "a/x", UID: "uid-w1"}})
		s.create("a/y", "w3", 1003)
		s.watch("node-1", from(1000), "A:1001", "A:1003")
		s.list("node-2", everything, 1003, 1001, 1003)
	}},
	{"D1", "an object is gone that stood where a deletion without an answer should have shown, though all watches have a gap", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.watch("node-1", from(1000), "A:1001")
		s.info(s.call(history.Delete, "node-1", history.Request{Key: "a/x", ID: "w2"}))
		s.create("a/y", "w3", 1002)
		s.create("a/z", "w4", 1003)
		s.get("node-2", "a/x", 1001)
		s.wait(6000)
		s.update("a/z", "w5", 1003, 1004)
		s.watch("node-1", from(1003), "M:1004")
		s.list("node-2", everything, 1004, 1002, 1004)
	}},
	{"D2", "what was read is gone at the end", func(s *story) {
		s.create("a/x", "w1", 1001)
		p := s.call(history.Update, "node-1", history.Request{Key: "a/x", ID: "w2", Revision: "1001"})
		s.made("a/x", "w2", 1002)
		s.get("node-1", "a/x", 1002)
		s.info(p)
		s.list("node-1", everything, 1005, 1001)
	}},
	{"D2", "an object that a list showed is gone at the end", func(s *story) {
		s.create("a/x", "w1", 1001)
		p := s.call(history.Create, "node-1", history.Request{Key: "a/y", ID: "w2"})
		s.made("a/y", "w2", 1002)
		s.list("node-2", everything, 1002, 1001, 1002)
		s.info(p)
		s.list("node-1", everything, 1003, 1001)
	}},
	{"O5 D3", "a leader that was paused answers from its old state while another leads", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.leads("node-2", 4)
		s.fault("pause", "pause-leader-1", "node-2", true)
		s.leads("node-1", 5)
		s.update("a/x", "w2", 1001, 1002)
		s.fault("pause", "pause-leader-1", "node-2", false)
		s.get("node-2", "a/x", 1001)
		s.create("a/y", "w3", 1003)
	}},
	{"L1 D3", "a leader that was cut off lists its old state while another leads", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.leads("node-2", 4)
		s.says("node-2", history.Sample{Role: "candidate", Term: 4})
		s.leads("node-1", 5)
		s.create("a/y", "w2", 1002)
		s.list("node-2", everything, 1001, 1001)
		s.create("a/z", "w3", 1003)
	}},
	{"O5", "a follower that led once, and knows its successor, answers from its old state", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.leads("node-2", 4)
		s.leads("node-1", 5)
		s.says("node-2", history.Sample{Role: "follower", Term: 5})
		s.update("a/x", "w2", 1001, 1002)
		s.get("node-2", "a/x", 1001)
		s.create("a/y", "w3", 1003)
	}},
	{"O5", "a leader that was just elected again answers from an old state", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.leads("node-2", 4)
		s.leads("node-1", 5)
		s.update("a/x", "w2", 1001, 1002)
		s.get("node-2", "a/x", 1001)
		s.leads("node-2", 6)
		s.create("a/y", "w3", 1003)
	}},
	{"D4", "two replicas have two hashes of one index", func(s *story) {
		s.line(history.Event{Process: "probe", Node: "node-1", Type: history.Probe, Sample: &history.Sample{HashIndex: 7, Hash: "aa"}})
		s.line(history.Event{Process: "probe", Node: "node-2", Type: history.Probe, Sample: &history.Sample{HashIndex: 7, Hash: "bb"}})
	}},
	{"D4", "two replicas of the cluster that was formed of a backup have two hashes of one index", func(s *story) {
		s.line(history.Event{Process: "probe", Node: "node-1", Type: history.Probe, Sample: &history.Sample{HashIndex: 7, Hash: "aa"}})
		s.line(history.Event{Process: "probe", Node: "node-1", Type: history.Probe, Sample: &history.Sample{HashIndex: 7, Hash: "bb", Epoch: 1}})
		s.line(history.Event{Process: "probe", Node: "node-2", Type: history.Probe, Sample: &history.Sample{HashIndex: 7, Hash: "cc", Epoch: 1}})
	}},
	{"D4", "nodes are of two clusters at the end", func(s *story) {
		s.line(history.Event{Process: "probe", Node: "node-1", Type: history.Probe, Sample: &history.Sample{Revision: 1002, Final: true, Epoch: 1}})
		s.line(history.Event{Process: "probe", Node: "node-2", Type: history.Probe, Sample: &history.Sample{Revision: 1002, Final: true}})
	}},
	{"D4", "nodes are not level at the end", func(s *story) {
		s.line(history.Event{Process: "probe", Node: "node-1", Type: history.Probe, Sample: &history.Sample{Revision: 1002, Final: true}})
		s.line(history.Event{Process: "probe", Node: "node-2", Type: history.Probe, Sample: &history.Sample{Revision: 1001, Final: true}})
	}},
	{"C1", "who holds a coordinated lease was no candidate", func(s *story) {
		s.stands("a", "1.1.0/1.1.0")
		p := s.watching("node-1", 1000)
		next := s.holds(p, 1001, 1000, slices.Repeat([]string{"a"}, 60)...)
		s.holds(p, next, 1000, "stranger")
	}},
	{"C1", "a process is elected a minute before it becomes a candidate", func(s *story) {
		s.stands("a", "1.1.0/1.1.0")
		p := s.watching("node-1", 1000)
		next := s.holds(p, 1001, 1000, "a", "a", "late")
		next = s.holds(p, next, 1000, slices.Repeat([]string{"a"}, 60)...)
		s.stands("late", "1.2.0/1.2.0")
		s.holds(p, next, 1000, "a", "a")
	}},
	{"C4", "a candidate is elected that is gone", func(s *story) {
		s.stands("a", "1.1.0/1.1.0")
		s.stands("b", "1.2.0/1.2.0")
		p := s.watching("node-1", 1000)
		next := s.holds(p, 1001, 1000, slices.Repeat([]string{"a"}, 50)...)
		s.leaves("a", "1.1.0/1.1.0")
		next = s.holds(p, next, 1000, slices.Repeat([]string{"b"}, 25)...)
		s.holds(p, next, 1000, "a")
	}},
	{"C4", "a coordinated lease is deleted though a candidate stands", func(s *story) {
		s.stands("a", "1.1.0/1.1.0")
		p := s.watching("node-1", 1000)
		next := s.holds(p, 1001, 1000, slices.Repeat([]string{"a"}, 30)...)
		s.gone("e/lock", next)
		s.deliver(p, "D:"+text(next))
		s.wait(60_000)
	}},
	{"C2", "a newer candidate goes on holding beside an older", func(s *story) {
		s.stands("new", "1.2.0/1.2.0")
		p := s.watching("node-1", 1000)
		next := s.holds(p, 1001, 1000, "new", "new")
		s.stands("old", "1.1.0/1.3.0")
		s.holds(p, next, 1000, slices.Repeat([]string{"new"}, 60)...)
	}},
	{"C2", "of two of one emulation version the newer binary holds", func(s *story) {
		s.stands("new", "1.2.0/1.10.0")
		s.stands("old", "1.2.0/1.9.0")
		s.holds(s.watching("node-1", 1000), 1001, 1000, slices.Repeat([]string{"new"}, 60)...)
	}},
	{"C3", "nobody is elected though a candidate stands", func(s *story) {
		s.stands("a", "1.1.0/1.1.0")
		s.holds(s.watching("node-1", 1000), 1001, 1000, "a", "")
		s.wait(60_000)
		s.list("node-1", everything, 1002, 1002)
	}},
	{"C3", "the holder is gone and no other candidate is elected", func(s *story) {
		s.stands("a", "1.1.0/1.1.0")
		s.stands("b", "1.2.0/1.2.0")
		s.holds(s.watching("node-1", 1000), 1001, 1000, "a", "a")
		s.leaves("a", "1.1.0/1.1.0")
		s.wait(60_000)
		s.list("node-1", everything, 1002, 1002)
	}},
	{"I1", "a node that lives does not renew its identity Lease", func(s *story) {
		s.list("node-1", everything, 1000)
		s.list("node-2", everything, 1000)
		s.census(1000, "a", 990, "b", 995)
		s.census(1010, "a", 1002, "b", 995)
	}},
	{"I1", "a node that lives has no identity Lease", func(s *story) {
		s.list("node-1", everything, 1000)
		s.list("node-2", everything, 1000)
		s.census(1000, "a", 990)
		s.census(1010, "a", 1002)
	}},
	{"I1", "nodes of before are still published", func(s *story) {
		s.list("node-1", everything, 1000)
		s.census(1000, "a", 990, "b", 995)
		s.census(1010, "a", 1002, "b", 995)
	}},
	{"I1", "a process publishes itself under two names", func(s *story) {
		s.list("node-1", everything, 1000)
		s.list("node-2", everything, 1000)
		s.census(1000, "a", 990, "a", 995)
		s.census(1010, "a", 1002, "a", 1003)
	}},
	{"D5", "a call is never answered", func(s *story) {
		s.call(history.Create, "node-1", history.Request{Key: "a/x", ID: "w1"})
		s.wait(100_000)
		s.list("node-1", everything, 1000)
	}},
	{"D5", "no write succeeds for minutes although no node was harmed", func(s *story) {
		s.create("a/x", "w1", 1001)
		for i := range 10 {
			s.info(s.call(history.Create, "node-1", history.Request{Key: "b/x", ID: "i" + text(uint64(i))}))
			s.wait(10_000)
		}
		s.create("a/y", "w2", 1002)
	}},
	{"D5", "a node answers nobody although nothing is done to it", func(s *story) {
		s.create("a/x", "w1", 1001)
		for i := range uint64(10) {
			s.fail(s.call(history.Get, "node-2", history.Request{Key: "a/x"}), 503, "ServiceUnavailable")
			s.wait(2_000)
			s.create("a/y"+text(i), "v"+text(i), 1002+i)
		}
	}},
	{"D5", "a watch is silent about what others are shown", func(s *story) {
		s.create("a/x", "w1", 1001)
		p := s.watching("node-2", 1000)
		s.deliver(p, "A:1001")
		s.create("a/y", "w2", 1002)
		s.wait(15_000)
		s.line(history.Event{Process: p, Type: history.End, Note: history.EndedBySilence})
	}},
	{"D5", "no write succeeds while faults strike a follower again and again", func(s *story) {
		s.create("a/x", "w1", 1001)
		s.leads("node-1", 2)
		s.strikes("kill-one", "node-2", 5)
		s.create("a/y", "w2", 1002)
	}},
}

func TestEachBadHistoryBreaksItsGuarantee(t *testing.T) {
	for _, b := range bad {
		t.Run(b.guarantee+"/"+b.what, func(t *testing.T) {
			s := newStory(t)
			b.tell(s)
			report := check.Judge(s.history(), check.Options{})
			guarantees := strings.Fields(b.guarantee)
			assert.Equal(t, guarantees, broken(report), sentences(report))
			assert.Equal(t, check.Broken, report.Verdict)
			assert.Contains(t, report.Sentence, "."+guarantees[0]+": ")
			t.Log(report.Sentence)
		})
	}
}

func TestADeletionThatWasLostInACrashIsNotReportedAsUnseen(t *testing.T) {
	s := newStory(t)
	s.create("a/x", "w1", 1001)
	s.delete("a/x", "w2", 1002)
	s.watch("node-1", from(1000), "A:1001", "D:1002")
	s.fault("power-loss-all", "power-loss-all-1", "node-1", true)
	s.fault("power-loss-all", "power-loss-all-1", "node-1", false)
	s.create("a/y", "w3", 1002)
	s.list("node-2", everything, 1002, 1001, 1002)
	report := check.Judge(s.history(), check.Options{})
	assert.Regexp(t, `one revision for two changes: delete a/x .* revision 1002 \(create a/y.*power-loss-all-1`, sentences(report))
	assert.NotContains(t, sentences(report), "did not see it")
}

// written adds a write at node-1, and what the object holds afterwards.
func (s *story) written(f string, in history.Request, holds history.Version, revision uint64) {
	p := s.call(f, "node-1", in)
	v := s.made(in.Key, in.ID, revision)
	v.Group, v.Holder, v.Transitions = holds.Group, holds.Holder, holds.Transitions
	s.current[in.Key], s.versions[revision] = *v, *v
	s.ok(p, history.Answer{Version: v})
}

// appended adds an append, and the object's elements afterwards.
func (s *story) appended(key, id, element string, revision uint64, elements ...string) {
	f := history.Patch
	if _, there := s.current[key]; !there {
		f = history.Create
	}
	p := s.call(f, "node-1", history.Request{Key: key, ID: id, Append: element})
	v := s.made(key, id, revision)
	v.Elements = elements
	s.current[key], s.versions[revision] = *v, *v
	s.ok(p, history.Answer{Version: v})
}

// grouped adds a write that sets an object's group.
func (s *story) grouped(key, id, group string, demanded, revision uint64) {
	f, in := history.Create, history.Request{Key: key, ID: id, Group: group}
	if demanded > 0 {
		f, in.Revision = history.Update, text(demanded)
	}
	s.written(f, in, history.Version{Group: group}, revision)
}

// held adds a write of a lease by an elector.
func (s *story) held(holder string, transitions int32, demanded, revision uint64) {
	f, in := history.Create, history.Request{Key: "a/x", ID: "h" + text(revision), Holder: holder, Transitions: transitions}
	if demanded > 0 {
		f, in.Revision = history.Update, text(demanded)
	}
	s.written(f, in, history.Version{Holder: holder, Transitions: transitions}, revision)
}
