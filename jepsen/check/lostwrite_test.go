package check_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/history"
)

// Half of the worlds have one client, and some have more than porcupine can judge.
var (
	clientCounts = []int{1, 1, 1, 3, 5, 30}
	watchKinds   = []string{"no watches", "some watches", "watches of everything"}
	lostVerbs    = []string{history.Create, history.Update, history.Patch, history.Delete, history.Put}
)

// variedWorld returns a world whose habits depend on the seed, and their names.
func variedWorld(seed uint64) (*world, []string) {
	w, rng := newWorld(seed), rand.New(rand.NewPCG(seed, 1))
	watches := rng.IntN(len(watchKinds))
	cut := []int{0, 5, 20}[rng.IntN(3)]
	w.habits = habits{
		clientCount: clientCounts[rng.IntN(len(clientCounts))], otherWatches: min(watches, 1) * 2, fullWatches: watches / 2,
		finalLists: rng.IntN(2), cutBefore: cut, cutAfter: cut, oldGets: true, keys: worldKeys[:1+rng.IntN(3)], patchGroups: true,
	}
	return w, []string{watchKinds[watches], text(uint64(w.clientCount)) + " clients", text(uint64(cut)) + "% cut"}
}

// loss is a write that the server acknowledged and did not store.
type loss struct {
	line     int64           // of its call
	replaced history.Version // it has no key if the object was absent
}

// loseOne makes a world lose the first write of a kind after some revisions. The line stays 0 if there is none.
func loseOne(w *world, verb string, revisions uint64) *loss {
	lost := &loss{}
	w.loses = func(c *client) bool {
		if lost.line != 0 || c.event.F != verb || w.revision <= 1000+uint64(len(lasting))+revisions {
			return false
		}
		lost.line, lost.replaced = c.event.Index, w.current[c.event.Request.Key]
		return true
	}
	return lost
}

// witnesses returns the kinds of the operations that prove the loss, whatever became of other writes: they were called after the
// acknowledgement, and found the state from before the write. Other histories may prove it too, in less direct ways.
func (l *loss) witnesses(h *history.History, write *history.Operation) (kinds []string) {
	key, old := write.Request.Key, l.replaced
	for _, op := range h.Operations {
		mayHaveDeleted := func(other history.Operation) bool {
			return other.F == history.Delete && other.Request.Key == key && other.Outcome != history.Fail &&
				other.Invoked < op.Returned && other.Returned > write.Invoked
		}
		if op.Invoked < write.Returned || old.Key == "" && slices.ContainsFunc(h.Operations, mayHaveDeleted) {
			continue
		}
		in, v := op.Request, op.Version()
		switch {
		case in.Key != key || op.F == history.List || op.F == history.Get && in.Revision != "":
		case op.Refusal() == 404 && old.Key == "":
			kinds = append(kinds, "404")
		case v == nil:
		case op.F == history.Get && v.Revision == old.Revision:
			kinds = append(kinds, "get")
		case old.Key == "" && (op.F == history.Create || op.F == history.Put),
			old.Key != "" && v.UID == old.UID && (write.F == history.Delete || in.RevisionNumber() == old.Revision):
			kinds = append(kinds, "write")
		case op.F == history.Patch && v.UID == old.UID && showsLostContent(h, write, &op):
			kinds = append(kinds, "content")
		}
		if op.Listed() && in.Revision == "" && in.Listing == "" && in.Group == "" && within(in, &history.Version{Key: key}) {
			i := slices.IndexFunc(op.Answer.Items, func(item history.Version) bool { return item.Key == key })
			if i < 0 && old.Key == "" || i >= 0 && op.Answer.Items[i].Revision == old.Revision {
				kinds = append(kinds, "list")
			}
		}
	}
	return kinds
}

// showsLostContent reports whether a later patch returned the object without the element of a lost write, or with another group that no
// write can have set since.
func showsLostContent(h *history.History, lost, patch *history.Operation) bool {
	in, v := lost.Request, patch.Version()
	if in.Append != "" {
		return !slices.Contains(v.Elements, in.Append)
	}
	mayHaveSet := func(op history.Operation) bool {
		return op.Request.Key == in.Key && op.Request.Group == v.Group && op.Outcome != history.Fail && op.Returned > lost.Invoked && op.Invoked < patch.Returned
	}
	return in.Group != "" && !slices.ContainsFunc(h.Operations, mayHaveSet)
}

func mainChecker(h *history.History) check.Report {
	return check.Judge(h, check.Options{LinearOperations: -1})
}

func TestNeitherCheckerRejectsACorrectHistory(t *testing.T) {
	for seed := range uint64(5 * histories(t)) {
		w, habits := variedWorld(seed)
		w.finalizers = seed%2 == 1
		h := build(t, w.run(400))
		report := mainChecker(h)
		require.Equal(t, check.Pass, report.Verdict, "seed %d, %q: %s", seed, habits, sentences(report))
		second, _ := check.PorcupineAlone(h, "")
		require.Empty(t, second.Findings, "seed %d, %q", seed, habits)
	}
}

// The main checker must report each loss that porcupine reports. Porcupine does not judge what only revisions or watches show, so both
// must report each loss that has a witness.
func TestBothCheckersReportALostWrite(t *testing.T) {
	cases := make(map[string]int)
	for seed := range uint64(10 * histories(t)) {
		w, habits := variedWorld(seed)
		lost := loseOne(w, lostVerbs[seed%uint64(len(lostVerbs))], seed%13)
		h := build(t, w.run(400))
		i := slices.IndexFunc(h.Operations, func(op history.Operation) bool { return op.Index == lost.line })
		if i < 0 {
			continue
		}
		write := &h.Operations[i]
		require.Equal(t, history.OK, write.Outcome)
		witnesses := lost.witnesses(h, write)
		first := mainChecker(h)
		second, judged := check.PorcupineAlone(h, write.Request.Key)
		if len(witnesses) > 0 || second.Verdict == check.Broken {
			require.Equal(t, check.Broken, first.Verdict, "the main checker: seed %d, %q, %s lost on line %d, witnesses %q", seed, habits, write.F, lost.line, witnesses)
		}
		switch {
		case len(witnesses) == 0:
			cases["no witness"]++
		case !judged:
			cases["skipped by porcupine"]++
		default:
			require.Equal(t, check.Broken, second.Verdict, "porcupine: seed %d, %q, %s lost on line %d, witnesses %q", seed, habits, write.F, lost.line, witnesses)
			require.Equal(t, "O5", second.Findings[0].Guarantee)
			for _, name := range slices.Concat(habits, slices.Compact(slices.Sorted(slices.Values(witnesses))), []string{"lost " + write.F}) {
				cases[name]++
			}
		}
	}
	t.Log(cases)
	for _, name := range slices.Concat(watchKinds, []string{
		"lost create", "lost update", "lost patch", "lost delete", "lost put", "get", "list", "404", "write", "content",
		"1 clients", "5 clients", "0% cut", "20% cut", "skipped by porcupine",
	}) {
		assert.NotZero(t, cases[name], "no loss with a witness had: %s", name)
	}
}
