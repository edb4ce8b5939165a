package check_test

import (
	"cmp"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/history"
)

// requireVerdict requires the same verdict of the main checker and of porcupine, which must judge a/x.
func requireVerdict(t *testing.T, s *story, want check.Verdict) {
	t.Helper()
	first := mainChecker(s.history())
	require.Equal(t, want, first.Verdict, sentences(first))
	second, judged := check.PorcupineAlone(s.history(), "a/x")
	require.True(t, judged)
	require.Equal(t, want, second.Verdict, "porcupine")
}

func TestAnUnansweredPatchExplainsOnlyTheValuesThatItCanHaveSet(t *testing.T) {
	before := history.Version{Group: "red", Holder: "a", Transitions: 1}
	for _, c := range []struct {
		name             string
		unanswered, lost history.Request
		want             check.Verdict
	}{
		{"no group", history.Request{}, history.Request{Group: "blue", Transitions: 1}, check.Broken},
		{"another group", history.Request{Group: "green"}, history.Request{Group: "blue", Transitions: 1}, check.Broken},
		{"an outdated revision", history.Request{Group: "red", Revision: "1001"}, history.Request{Group: "blue", Transitions: 1}, check.Broken},
		{"another uid", history.Request{Group: "red", UID: "other"}, history.Request{Group: "blue", Transitions: 1}, check.Broken},
		{"the group", history.Request{Group: "red", Transitions: 1}, history.Request{Group: "blue", Transitions: 1}, check.Pass},
		{"no holder", history.Request{}, history.Request{Holder: "b", Transitions: 1}, check.Broken},
		{"the holder", history.Request{Holder: "a", Transitions: 1}, history.Request{Holder: "b", Transitions: 1}, check.Pass},
		{"other transitions", history.Request{Transitions: 3}, history.Request{Transitions: 2}, check.Broken},
		{"the transitions", history.Request{Transitions: 1}, history.Request{Transitions: 2}, check.Pass},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newStory(t)
			write := func(f string, in history.Request, v history.Version, revision uint64) {
				in.Key, in.ID = "a/x", "w"+text(revision)
				v.Key, v.ID, v.UID, v.Revision = in.Key, in.ID, "u1", revision
				s.ok(s.call(f, "node-1", in), history.Answer{Version: &v})
			}
			write(history.Create, history.Request{Group: "red", Holder: "a", Transitions: 1}, before, 1001)
			c.unanswered.Key, c.unanswered.ID = "a/x", "unanswered"
			s.info(s.call(history.Patch, "node-1", c.unanswered))
			write(history.Patch, c.lost, history.Version{Group: cmp.Or(c.lost.Group, "red"), Holder: cmp.Or(c.lost.Holder, "a"), Transitions: c.lost.Transitions}, 1002)
			after := before
			after.Elements = []string{"e1"}
			write(history.Patch, history.Request{Append: "e1"}, after, 1004)
			requireVerdict(t, s, c.want)
		})
	}
}

// unansweredMark creates a/x with a finalizer. A delete without a response marks it in revision 1002.
func unansweredMark(t *testing.T) *story {
	s := newStory(t)
	s.appended("a/x", "w1", "e1", 1001, "e1")
	s.info(s.call(history.Delete, "node-1", history.Request{Key: "a/x", ID: "w2"}))
	s.made("a/x", "w1", 1002)
	return s
}

func TestAnUnansweredDeleteExplainsOneMark(t *testing.T) {
	s := unansweredMark(t)
	s.get("node-2", "a/x", 1002)
	requireVerdict(t, s, check.Pass)

	s.ok(s.call(history.Delete, "node-1", history.Request{Key: "a/x", ID: "w3"}), history.Answer{Version: s.see(1002)})
	requireVerdict(t, s, check.Pass)

	s.info(s.call(history.Delete, "node-1", history.Request{Key: "a/x", ID: "w4"}))
	s.made("a/x", "w1", 1003)
	s.get("node-2", "a/x", 1003)
	assert.Contains(t, broken(mainChecker(s.history())), "A1", "an object is marked only once")
}

func TestAMarkOfAnUnansweredDeleteMustNotBeLost(t *testing.T) {
	s := unansweredMark(t)
	s.get("node-2", "a/x", 1002)
	s.get("node-2", "a/x", 1001)
	requireVerdict(t, s, check.Broken)
}

func TestALaterDeleteExplainsNoMark(t *testing.T) {
	s := newStory(t)
	s.appended("a/x", "w1", "e1", 1001, "e1")
	s.made("a/x", "w1", 1002)
	s.get("node-2", "a/x", 1002)
	s.info(s.call(history.Delete, "node-1", history.Request{Key: "a/x", ID: "w2"}))
	assert.Contains(t, broken(mainChecker(s.history())), "A1")
}

// unplacedRounds are the rounds of correct histories with many unplaced writes. a/x is at revision r-1 or older, and a round uses r and r+1.
var unplacedRounds = map[string]func(s *story, r uint64){
	"updates": func(s *story, r uint64) {
		current := s.current["a/x"].Revision
		s.info(s.call(history.Update, "node-1", history.Request{Key: "a/x", ID: "u" + text(r), Revision: text(current)}))
		s.update("a/x", "w"+text(r), current, r)
	},
	"patches": func(s *story, r uint64) {
		s.info(s.call(history.Update, "node-1", history.Request{Key: "a/x", ID: "u" + text(r), Revision: text(s.current["a/x"].Revision)}))
		s.ok(s.call(history.Patch, "node-1", history.Request{Key: "a/x", ID: "w" + text(r)}), history.Answer{Version: s.made("a/x", "w"+text(r), r)})
	},
	"deletes and watches": func(s *story, r uint64) {
		s.create("a/y", "w"+text(r), r)
		s.watch("node-2", history.Request{Key: "a/", Revision: text(r - 1), Group: "red"}, "B:"+text(r))
		s.delete("a/y", "d"+text(r), r+1)
	},
}

// unplacedHistory repeats a round until the history has a number of lines.
func unplacedHistory(t testing.TB, round func(*story, uint64), lines int) *history.History {
	s := newStory(t)
	s.create("a/x", "w1", 1001)
	for r := uint64(1002); len(s.lines) < lines; r += 2 {
		round(s, r)
	}
	return s.history()
}

func TestHistoriesWithManyUnplacedWritesPass(t *testing.T) {
	for name, round := range unplacedRounds {
		assert.Empty(t, broken(mainChecker(unplacedHistory(t, round, 1000))), name)
	}
}

// BenchmarkUnplacedWrites shows whether the time grows faster than the history.
func BenchmarkUnplacedWrites(b *testing.B) {
	for name, round := range unplacedRounds {
		for _, lines := range []int{50_000, 100_000} {
			b.Run(fmt.Sprint(name, "/", lines), func(b *testing.B) {
				h := unplacedHistory(b, round, lines)
				began := processor(b)
				for b.Loop() {
					require.Empty(b, broken(mainChecker(h)))
				}
				b.ReportMetric((processor(b)-began).Seconds()/float64(b.N), "processor-s")
			})
		}
	}
}
