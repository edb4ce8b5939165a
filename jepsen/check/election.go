package check

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"github.com/leasehold/leasehold/jepsen/history"
)

// judgeElections judges the leases that electors hold, in the order of revisions (E1). The holder changes only by a write that demanded the
// revision before, each takeover raises leaseTransitions by one, and a former holder returns only by a takeover.
func judgeElections(l *log) Result {
	r := l.reporter("election", "E1")
	takeovers := 0
	for _, e := range l.entries {
		if !e.object.elected || e.deleted || e.disputed || !e.prev.exists() {
			continue
		}
		r.result.Checked++
		takeover := e.Holder != "" && e.Holder != e.prev.Holder
		if takeover {
			takeovers++
		}
		switch before, proof := e.prev, e.proof().and(e.prev); {
		case e.writer != nil && e.Holder != before.Holder && e.writer.Request.RevisionNumber() != before.Revision:
			r.broke("E1", proof, "unsafe change of holder: Lease %s passed from %q to %q in %s, by a write that did not specify the previous resourceVersion %d", e.Key, before.Holder, e.Holder, e, before.Revision)
		case e.Transitions < before.Transitions:
			r.broke("E1", proof, "a takeover was overwritten: leaseTransitions of %s decreased from %d to %d in %s, which made %q the holder in place of %q", e.Key, before.Transitions, e.Transitions, e, e.Holder, before.Holder)
		case takeover && e.Transitions != before.Transitions+1:
			r.broke("E1", proof, "wrong leaseTransitions: %q took over Lease %s from %q in %s, but the count went from %d to %d instead of increasing by one", e.Holder, e.Key, before.Holder, e, before.Transitions, e.Transitions)
		case !takeover && e.Transitions != before.Transitions:
			r.broke("E1", proof, "leaseTransitions of %s changed from %d to %d in %s without a new holder", e.Key, before.Transitions, e.Transitions, e)
		}
	}
	r.testedIf(takeovers > 0, "E1")
	r.result.Note = strconv.Itoa(takeovers) + " takeovers"
	return r.done()
}

// electedKeys returns the keys of the leases that electors hold or candidates stand for.
func electedKeys(h *history.History) map[string]bool {
	keys := make(map[string]bool)
	for _, e := range slices.Concat(h.Standings, h.Tenures) {
		if e.Standing != nil {
			keys[e.Standing.Key] = true
		} else if e.Tenure != nil {
			keys[e.Tenure.Key] = true
		}
	}
	return keys
}

// belief is a period in which an elector believed that it held a lease.
type belief struct {
	process, holder string
	from, to        int64
	disturbed       bool
	lines           []int64
}

// judgeTenures judges that no two electors believed at the same time that they held the same lease (E2). This is promised only if neither
// was paused or had a clock of another rate: an elector that is cut off must stop believing before another can take the lease. The note of
// the result gives the longest overlap of all.
func judgeTenures(l *log) Result {
	r := l.reporter("tenure", "E2")
	perKey := make(map[string][]belief)
	open := make(map[string]int) // by key and process, its place in perKey
	for i := range l.h.Tenures {
		e := &l.h.Tenures[i]
		t := e.Tenure
		if t == nil {
			continue
		}
		r.result.Checked++
		name := t.Key + "\x00" + e.Process
		if e.Type == history.Lead {
			open[name] = len(perKey[t.Key])
			perKey[t.Key] = append(perKey[t.Key], belief{e.Process, t.Holder, t.At, history.Never, t.Disturb, []int64{e.Index}})
			continue
		}
		if at, ok := open[name]; ok {
			b := &perKey[t.Key][at]
			b.to, b.disturbed, b.lines = t.At, b.disturbed || t.Disturb, append(b.lines, e.Index)
			delete(open, name)
		}
	}
	var worst int64
	r.result.Note = "no two clients ever acted as the holder of one Lease at the same time"
	for _, key := range slices.Sorted(maps.Keys(perKey)) {
		beliefs := perKey[key]
		r.testedIf(len(beliefs) > 1, "E2")
		slices.SortStableFunc(beliefs, func(a, b belief) int { return cmp.Compare(a.from, b.from) })
		for i := range beliefs {
			for j := i + 1; j < len(beliefs) && beliefs[j].from < beliefs[i].to; j++ {
				a, b := &beliefs[i], &beliefs[j]
				if a.process == b.process || a.to == history.Never || b.to == history.Never {
					continue // an elector that was killed reported no end, so it is unknown what it believed last
				}
				overlap := min(a.to, b.to) - b.from
				if overlap <= 0 {
					continue
				}
				if overlap > worst {
					worst = overlap
					r.result.Note = "longest time that two clients both acted as the holder: " + length(worst) + ", between " + a.holder + " and " + b.holder + " for Lease " + key + " at " + seconds(b.from)
				}
				if !a.disturbed && !b.disturbed {
					r.broke("E2", evidence{b.from, b.from + overlap, append(slices.Clone(b.lines), a.lines...), []string{key}},
						"two leaders at once: %s and %s both acted as the holder of Lease %s for %s starting at %s, although neither was paused or had a skewed clock", a.holder, b.holder, key, length(overlap), seconds(b.from))
				}
			}
		}
	}
	return r.done()
}
