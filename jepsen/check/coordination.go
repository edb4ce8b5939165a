package check

import (
	"cmp"
	"maps"
	"slices"

	"github.com/blang/semver/v4"

	"github.com/leasehold/leasehold/jepsen/history"
	"github.com/leasehold/leasehold/jepsen/internal/english"
)

// renewedWithin is how long ago, in nanoseconds, the holder of a coordinated lease may have renewed it. Holders renew every second or two.
const renewedWithin = 10e9

// goneFor is in nanoseconds. Electing a candidate is a finding only if the candidate left at least this long ago and no fault came since.
// Deleting a lease is a finding only if a candidate has stood for it this long. The server elects by answers that are a few seconds old, a
// write takes some seconds, and clients see it some seconds later.
const goneFor = 20e9

// judgeCoordination judges the leases whose holders the server elects from candidates. Each holder was a candidate (C1). Once no fault is
// active and no candidate comes or goes, the right candidate holds the lease (C2), and some candidate does (C3), within
// Coordination. No candidate is elected long after it left, and no lease is deleted while it has a candidate (C4). The right
// candidate has the lowest emulation version, and among equals the lowest binary version.
func judgeCoordination(l *log) Result {
	r := l.reporter("coordination", "C1", "C2", "C3", "C4")
	perKey := make(map[string][]*history.Event)
	for i := range l.h.Standings {
		if e := &l.h.Standings[i]; e.Standing != nil {
			perKey[e.Standing.Key] = append(perKey[e.Standing.Key], e)
		}
	}
	calm := 0
	for _, key := range slices.Sorted(maps.Keys(perKey)) {
		if l.objects[key] == nil {
			continue
		}
		all := perKey[key]
		slices.SortStableFunc(all, func(a, b *history.Event) int { return cmp.Compare(a.Standing.At, b.Standing.At) })
		lease := coordinated{reporter: r, key: key, entries: l.objects[key].entries}
		lease.judgeVersions(all)
		for _, s := range l.stablePeriods(all) {
			if s.to-s.from > int64(l.options.Coordination) && len(s.candidates) > 0 {
				calm++
				lease.judgeHolders(s)
			}
		}
	}
	if len(perKey) > 0 && calm == 0 {
		r.note(Invalid, "validity", between(0, l.h.End), "coordinated leader election was not checked: the run never went more than %s without a fault or a change of candidates", length(int64(l.options.Coordination)))
	}
	r.result.Note = english.Number(calm) + " stable periods (no faults, same LeaseCandidates) were checked"
	return r.done()
}

// coordinated judges one such lease.
type coordinated struct {
	*reporter
	key     string
	entries []*entry // by revision
}

// judgeVersions judges each version of the lease against the events of its candidates (C1, C4).
func (c *coordinated) judgeVersions(events []*history.Event) {
	stood := make(map[string]int64) // by candidate, when it first stood
	for _, e := range slices.Backward(events) {
		if e.Type == history.Stand {
			stood[e.Process] = e.Standing.At
		}
	}
	for _, e := range c.entries {
		if e.deleted {
			for _, name := range slices.Sorted(maps.Keys(stood)) {
				if s := c.settled(events, name, e.seen); s != nil && s.Type == history.Stand {
					c.broke("C4", between(s.Standing.At, e.seen, e.line, s.Index).about(c.key), "Lease %s was wrongly deleted in revision %d: it still had the candidate %q", c.key, e.Revision, name)
					break
				}
			}
		}
		if e.deleted || e.Holder == "" {
			continue
		}
		c.result.Checked++
		if !e.prev.exists() || e.prev.Holder != e.Holder {
			if s := c.settled(events, e.Holder, e.seen); s != nil && s.Type == history.Leave {
				c.broke("C4", between(s.Standing.At, e.seen, e.line, s.Index).about(c.key), "a stopped candidate was elected: %q became the holder of Lease %s in revision %d, although it had stopped %s earlier", e.Holder, c.key, e.Revision, length(e.seen-s.Standing.At))
				continue
			}
		}
		// A candidate reports that it stands soon after it created its LeaseCandidate.
		if at, ok := stood[e.Holder]; !ok || at > e.seen+int64(c.options.Coordination) {
			c.broke("C1", e.proof(), "a non-candidate was elected: %q holds Lease %s at revision %d, but had no LeaseCandidate for that Lease", e.Holder, c.key, e.Revision)
		}
	}
}

// settled returns a candidate's last event before a time if the server must know of it: it is older than goneFor, and no fault came since.
func (c *coordinated) settled(events []*history.Event, name string, t int64) (last *history.Event) {
	for _, e := range events {
		if e.Process == name && e.Standing.At < t {
			last = e
		}
	}
	if last == nil || t-last.Standing.At <= goneFor || len(c.faults.during(last.Standing.At, t)) > 0 {
		return nil
	}
	return last
}

// stablePeriod is a period without faults in which no candidate came or went.
type stablePeriod struct {
	from, to   int64
	line       int64                        // history line of the last candidate's event before it
	candidates map[string]*history.Standing // by name
}

// stablePeriods returns the periods between the events of a lease's candidates, without the times of faults.
func (l *log) stablePeriods(all []*history.Event) (found []stablePeriod) {
	candidates := make(map[string]*history.Standing)
	for i, e := range all {
		if e.Type == history.Stand {
			candidates[e.Process] = e.Standing
		} else {
			delete(candidates, e.Process)
		}
		end := l.h.End
		if i+1 < len(all) {
			end = all[i+1].Standing.At
		}
		from := e.Standing.At
		for _, w := range l.h.Windows {
			if w.Stop <= from || w.Start >= end {
				continue
			}
			if w.Start > from {
				found = append(found, stablePeriod{from, w.Start, e.Index, maps.Clone(candidates)})
			}
			from = max(from, w.Stop)
		}
		if from < end {
			found = append(found, stablePeriod{from, end, e.Index, maps.Clone(candidates)})
		}
	}
	return found
}

// judgeHolders judges the holders during a stablePeriod that is longer than Coordination.
func (c *coordinated) judgeHolders(s stablePeriod) {
	right := bestCandidate(s.candidates)
	due := s.from + int64(c.options.Coordination)
	// The version that clients knew at due, and all later ones.
	next := search(c.entries, func(e *entry) bool { return e.seen > due })
	for at := due; at < s.to; next++ {
		holder, since, line := "", int64(0), s.line
		if next > 0 {
			e := c.entries[next-1]
			line, since = e.line, e.seen
			if !e.deleted {
				holder = e.Holder
			}
		}
		until := s.to
		if next < len(c.entries) {
			until = min(until, c.entries[next].seen)
		}
		c.result.Checked++
		proof := between(s.from, until, line, s.line).about(c.key)
		switch {
		case holder == "":
			c.broke("C3", proof, "no holder was elected for Lease %s: candidate %s should have won (no faults or candidate changes for %s)", c.key, right, length(until-s.from))
			return
		case until-since > renewedWithin:
			c.broke("C3", proof, "candidate %s should have taken over Lease %s: the holder %s has not renewed it for %s (no faults or candidate changes for %s)", right, c.key, holder, length(until-since), length(until-s.from))
			return
		case holder != right:
			c.broke("C2", proof, "the wrong candidate was elected: %s holds Lease %s, but %s has the lowest emulation and binary versions (no faults or candidate changes for %s)", holder, c.key, right, length(until-s.from))
			return
		}
		at = until
	}
}

// bestCandidate returns the candidate that the server must elect.
func bestCandidate(candidates map[string]*history.Standing) string {
	names := slices.Collect(maps.Keys(candidates))
	return slices.MinFunc(names, func(a, b string) int {
		x, y := candidates[a], candidates[b]
		return cmp.Or(version(x.Emulation).Compare(version(y.Emulation)), version(x.Binary).Compare(version(y.Binary)), cmp.Compare(a, b))
	})
}

// version parses a version as the server does. An invalid version sorts first; the harness uses none.
func version(text string) semver.Version {
	v, _ := semver.Parse(text)
	return v
}
