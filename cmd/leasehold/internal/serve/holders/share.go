package holders

import (
	"cmp"
	"slices"

	"github.com/leasehold/leasehold/fsm"
)

// entry is a Lease that competes for a place in a bounded list.
type entry struct {
	key      fsm.Key
	created  uint64 // as fsm.Object.Created
	priority int    // higher comes first
	turn     int    // written by share
}

// share reorders entries and splits them at limit, so that a leak cannot displace the Leases of other namespaces. The namespaces take
// turns, and each fills its places by priority, then by age. Turns do not help if a leak creates namespaces, so half of the places are
// reserved for the namespaces of the oldest Leases. The result does not depend on the order of entries, so all nodes agree.
func share(entries []entry, limit int) (kept, omitted []entry) {
	if len(entries) <= limit {
		return entries, nil
	}
	byAge := func(a, b entry) int {
		if a.created != b.created {
			return cmp.Compare(a.created, b.created)
		}
		return cmp.Compare(a.key.String(), b.key.String())
	}
	byPriority := func(a, b entry) int { return cmp.Or(b.priority-a.priority, byAge(a, b)) }
	reserved, turns := make(map[string]int), make(map[string]int)
	slices.SortFunc(entries, byAge)
	for _, e := range entries[:limit/2] {
		reserved[e.key.Namespace]++
	}
	slices.SortFunc(entries, byPriority)
	for i, e := range entries {
		if turns[e.key.Namespace]++; turns[e.key.Namespace] > reserved[e.key.Namespace] {
			entries[i].turn = turns[e.key.Namespace]
		}
	}
	slices.SortFunc(entries, func(a, b entry) int { return cmp.Or(a.turn-b.turn, byPriority(a, b)) })
	return entries[:limit], entries[limit:]
}
