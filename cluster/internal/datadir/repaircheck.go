package datadir

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

var (
	// ErrOtherCluster says that a data directory belongs to another cluster than the one that was asked.
	ErrOtherCluster = errors.New("the data directory belongs to another cluster")
	// ErrNoCluster says that nothing in a data directory tells which cluster it belongs to.
	ErrNoCluster = errors.New("the data directory's files do not identify its cluster")
)

// BelongsTo returns nil if the directory belongs to the cluster with these members: it must know at least one of them, which may be its
// own node, by the same incarnation as the cluster. IDs alone prove nothing: many clusters have an n1. Errors: ErrOtherCluster,
// ErrNoCluster.
func (r *Repair) BelongsTo(members Members) error {
	names := slices.Collect(maps.Values(r.known))
	var others []string
	for _, id := range slices.Sorted(maps.Keys(members)) {
		if members[id] != "" && slices.Contains(names, members[id]) {
			return nil
		}
		if _, known := r.known[id]; known {
			others = append(others, id)
		}
	}
	if len(others) > 0 {
		return fmt.Errorf("%w: the contacted cluster has different data directories on record for %s, although the node names match", ErrOtherCluster, strings.Join(others, " and "))
	}
	for id := range r.known {
		if id != r.id { // the cluster does not know a node that was removed
			others = append(others, id)
		}
	}
	if len(others) == 0 {
		return ErrNoCluster
	}
	slices.Sort(others)
	return fmt.Errorf("%w: the contacted cluster has no member %s, which does not match the member list in this data directory", ErrOtherCluster, strings.Join(others, " or "))
}
