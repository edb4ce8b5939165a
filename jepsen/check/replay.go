package check

import (
	"cmp"
	"slices"

	"github.com/leasehold/leasehold/jepsen/history"
)

// replay goes through the steps of one object in the order of time, and keeps each possibility that explains them so far. A change is
// made only when a deadline forces it, as in just-in-time linearization. Entries have a known order,
// and a sighting is done as soon as it holds. So only unplaced writes cause branches, and any number of clients can be judged.

// possibilitiesKept bounds the possibilities with one position, and so the cost of a step. Further ones are merged, which can hide a
// violation but never causes a finding.
const possibilitiesKept = 16

// step is something that happens to an object between two times. One of entry, write and sighting is set.
type step struct {
	entry    *entry
	write    *operation // an unplaced one
	sighting *sighting

	optional       bool // the write need not happen, and has no deadline
	from, deadline int64
}

// possibility is one way to explain the steps so far. Its slices are never modified.
type possibility struct {
	position
	owed  []*step // the sightings and acknowledged deletes that have begun and not happened, in the order of their beginning
	spare []stock // the optional writes that have begun and can still happen, one stock for each ability
}

// stock is a number of interchangeable writes.
type stock struct {
	ability ability
	example *operation
	count   int
}

// replay returns the first step that no possibility explains, or nil.
func replay(o *object, steps []*step) *step {
	waiting := slices.SortedStableFunc(slices.Values(steps), func(a, b *step) int { return cmp.Compare(a.from, b.from) })
	required := slices.DeleteFunc(slices.Clone(waiting), func(s *step) bool { return s.optional })
	slices.SortStableFunc(required, func(a, b *step) int { return cmp.Compare(a.deadline, b.deadline) })
	all := []possibility{{}}
	for _, due := range required {
		for ; len(waiting) > 0 && waiting[0].from <= due.deadline; waiting = waiting[1:] {
			for i := range all {
				all[i] = all[i].begin(o, waiting[0])
			}
		}
		if all = complete(o, all, due); len(all) == 0 {
			return due
		}
	}
	return nil
}

// complete continues each possibility in all ways until a step has happened.
func complete(o *object, queue []possibility, due *step) (done []possibility) {
	var visited []possibility
	for ; len(queue) > 0; queue = queue[1:] {
		p := queue[0]
		switch {
		case p.includes(due):
			done = addPossibility(done, p)
		case !slices.ContainsFunc(visited, p.isCoveredBy):
			visited = addPossibility(visited, p)
			queue = append(queue, visited[len(visited)-1].successors(o, due.deadline)...)
		}
	}
	return done
}

// addPossibility appends a possibility unless another covers it, and drops those that it covers.
func addPossibility(all []possibility, p possibility) []possibility {
	if slices.ContainsFunc(all, p.isCoveredBy) {
		return all
	}
	rivals := slices.DeleteFunc(slices.Clone(all), func(other possibility) bool { return other.position != p.position })
	if len(rivals) >= possibilitiesKept {
		for _, other := range rivals {
			p.owed = without(p.owed, func(s *step) bool { return !slices.Contains(other.owed, s) })
			for _, s := range other.spare {
				s.count -= p.available(s.ability)
				p.spare = addStock(slices.Clone(p.spare), s)
			}
		}
	}
	return append(slices.DeleteFunc(all, func(other possibility) bool { return other.isCoveredBy(p) }), p)
}

// isCoveredBy reports whether another possibility can explain all that this one can.
func (p possibility) isCoveredBy(other possibility) bool {
	exceeds := func(s stock) bool { return s.count > other.available(s.ability) }
	return p.position == other.position && isSubset(other.owed, p.owed) && !slices.ContainsFunc(p.spare, exceeds)
}

// available returns the number of spare writes with an ability.
func (p possibility) available(a ability) int {
	if i := slices.IndexFunc(p.spare, func(s stock) bool { return s.ability == a }); i >= 0 {
		return p.spare[i].count
	}
	return 0
}

// includes reports whether a step that has begun has happened.
func (p possibility) includes(s *step) bool {
	if s.entry != nil {
		return p.lastRevision() >= s.entry.Revision
	}
	return !slices.Contains(p.owed, s)
}

// begin returns the possibility after the time of a step has begun.
func (p possibility) begin(o *object, s *step) possibility {
	switch {
	case s.optional:
		p.spare = addStock(slices.Clone(p.spare), stock{p.abilityOf(s.write), s.write, 1})
	case s.entry == nil && !p.explains(o, s):
		p.owed = append(slices.Clip(p.owed), s)
	}
	return p
}

// successors returns the possibilities after one more change that can happen by a time.
func (p possibility) successors(o *object, now int64) (next []possibility) {
	if later := after(o.entries, p.lastRevision()); len(later) > 0 {
		if e := later[0]; (e.writer == nil || min(e.writer.Invoked, e.seen) <= now) && p.allows(e) {
			next = append(next, p.moveTo(o, position{last: e}, nil))
		}
	}
	for _, s := range p.owed {
		if s.write == nil {
			continue
		}
		for _, to := range p.afterHidden(s.write) {
			next = append(next, p.moveTo(o, to, s.write))
		}
	}
	for _, s := range p.spare {
		for _, to := range p.afterHidden(s.example) {
			next = append(next, p.moveTo(o, to, s.example))
		}
	}
	return next
}

// moveTo returns the possibility after a change. used is the unplaced write that made it, or nil.
func (p possibility) moveTo(o *object, to position, used *operation) possibility {
	next := possibility{position: to}
	next.owed = without(p.owed, func(s *step) bool { return used != nil && s.write == used || to.explains(o, s) })
	for _, s := range p.spare {
		if s.example == used {
			s.count--
		}
		s.ability = to.abilityOf(s.example)
		next.spare = addStock(next.spare, s)
	}
	return next
}

// explains reports whether a step is a sighting that can have been made at the position.
func (p position) explains(o *object, s *step) bool {
	if s.sighting == nil {
		return false
	}
	least := position{last: o.at(s.sighting.revision)}.lastRevision()
	inTime := p.lastRevision() == least || p.lastRevision() > least && !s.sighting.ofScope()
	return inTime && s.sighting.holds(p)
}

// ability is what an unplaced write can still do. Writes with the same ability are interchangeable. The zero value means nothing.
type ability struct {
	verb, revision, uid string
	same                bool
}

// abilityOf returns what a write can do at the position or a later one.
func (p position) abilityOf(op *operation) ability {
	in := op.Request
	demanded, final := in.RevisionNumber(), op.object.finalEntries[in.UID]
	revisionGone := 0 < demanded && demanded <= p.lastRevision() && !p.isAt(demanded)
	uidGone := final != nil && final.Revision <= p.lastRevision() && p.state().uid != in.UID
	switch {
	case op.onlyCreates(), revisionGone && op.F == history.Update && in.UID == "":
		return ability{verb: history.Create, uid: in.UID}
	case revisionGone || uidGone:
		return ability{}
	}
	return ability{op.F, in.Revision, cmp.Or(op.removedUID(), in.UID), in.Same}
}

// addStock adds writes to a slice in place, unless there are none or they can do nothing.
func addStock(all []stock, more stock) []stock {
	if more.count <= 0 || more.ability == (ability{}) {
		return all
	}
	if i := slices.IndexFunc(all, func(s stock) bool { return s.ability == more.ability }); i >= 0 {
		all[i].count += more.count
		return all
	}
	return append(all, more)
}

// without returns the steps that are not dropped. It does not modify its argument.
func without(steps []*step, drop func(*step) bool) []*step {
	if !slices.ContainsFunc(steps, drop) {
		return steps
	}
	return slices.DeleteFunc(slices.Clone(steps), drop)
}

// isSubset reports whether all steps of one slice are in another, in the same order.
func isSubset(part, whole []*step) bool {
	for _, s := range whole {
		if len(part) > 0 && part[0] == s {
			part = part[1:]
		}
	}
	return len(part) == 0
}
