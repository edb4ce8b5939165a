package check

import (
	"cmp"
	"slices"

	"github.com/leasehold/leasehold/jepsen/history"
)

// Milestones relate revisions to times, and so place a delete whose answer has no revision. For example, if a create was called at 3 s and
// got revision 1007, the state at revision 1007 cannot contain an object whose deletion was acknowledged at 2 s.

// milestone is a time before or after which the store had a revision.
type milestone struct {
	revision uint64
	time     int64
}

// notBeyondUntil returns the latest time at which the store was certainly not yet beyond a revision, or 0.
func (l *log) notBeyondUntil(revision uint64) int64 {
	l.milestonesFound.Do(l.findMilestones)
	return lastBefore(l.notBeyond, func(m milestone) bool { return m.revision > revision }).time
}

// firstReached returns the earliest time at which a client knew that the store had reached a revision, or history.Never.
func (l *log) firstReached(revision uint64) int64 {
	l.milestonesFound.Do(l.findMilestones)
	if i := search(l.reached, func(m milestone) bool { return m.revision >= revision }); i < len(l.reached) {
		return l.reached[i].time
	}
	return history.Never
}

// findMilestones fills log.notBeyond from the calls of writes and of linearizable lists, and log.reached from all entries and lists.
func (l *log) findMilestones() {
	for _, e := range l.newest {
		l.reached = append(l.reached, milestone{e.Revision, e.seen})
	}
	for _, op := range l.ops {
		if op.entry != nil {
			l.notBeyond = append(l.notBeyond, milestone{op.entry.Revision, op.Invoked})
		}
		if !op.Listed() || op.Answer.Revision == 0 {
			continue
		}
		l.reached = append(l.reached, milestone{op.Answer.Revision, op.Returned})
		if op.Request.Revision == "" && op.Request.Page == 0 {
			l.notBeyond = append(l.notBeyond, milestone{op.Answer.Revision, op.Invoked})
		}
	}
	byRevision := func(a, b milestone) int { return cmp.Compare(a.revision, b.revision) }
	slices.SortFunc(l.notBeyond, byRevision)
	for i := 1; i < len(l.notBeyond); i++ {
		l.notBeyond[i].time = max(l.notBeyond[i].time, l.notBeyond[i-1].time)
	}
	slices.SortFunc(l.reached, byRevision)
	for i := len(l.reached) - 2; i >= 0; i-- {
		l.reached[i].time = min(l.reached[i].time, l.reached[i+1].time)
	}
}
