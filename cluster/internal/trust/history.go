package trust

import (
	"errors"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/cluster/internal/lineage"
)

var errDiverged = errors.New("a member was started from an older copy of its data directory, such as a disk image, so some members may lack acknowledged writes. " +
	"Keep all data directories, and see \"After a revert to a disk image\" in docs/reference/disk-images.md")

// ConflictWith returns the error for a committed log that conflicts with that of the named members.
func ConflictWith(members string) error {
	return fmt.Errorf("this node's committed log conflicts with that of %s: %w", members, errDiverged)
}

// Agreement is how a node stands to a member after they have compared their committed logs.
type Agreement int

const (
	Undecided Agreement = iota // no conflict is known
	Agreed                     // an earlier conflict is over: the member's current data directory is back
	Diverged                   // the two exchange no Raft traffic or calls
	Outvoted                   // diverged, and this node must not serve either
)

// Agree judges a comparison. diverged says whether an earlier one found a conflict. The voters are sorted, and theirVoters is empty
// unless the member has a leader.
func Agree(relation lineage.Relation, diverged bool, ownVoters, theirVoters []string) Agreement {
	switch {
	case relation == lineage.Shared:
		return Agreed
	case relation == lineage.Unknown && !diverged:
		return Undecided
	case len(theirVoters) >= len(ownVoters) && !slices.Equal(theirVoters, ownVoters):
		// After a rollback past a membership change, each side can have a majority. The one with fewer voters yields; if equal, both do.
		return Outvoted
	}
	return Diverged
}

// ErrAbstains is why a node for which Record.Abstains holds neither votes nor campaigns.
var ErrAbstains = errors.New("this node has lost log entries, as after a revert to a VM snapshot, so the other voters must elect a leader without it")

// Abstains reports whether a reverted leader has yet to catch up. It has lost entries that it counted towards a majority, and cannot know
// which follower has the last of them, so its vote could elect one that lacks it. A log with an entry of a later term has them all.
func (r Record) Abstains(logEnd lineage.Point) bool {
	return r.Reverted != 0 && logEnd.Term <= r.Reverted
}

// ErrCandidateBehind rejects a candidate that cannot win an ordinary election.
var ErrCandidateBehind = errors.New("another member has a newer log than the candidate")

// CheckCandidate returns an error if a candidate's log ends before an entry that a member has just reported as committed. Such a
// candidate can win only with votes of members that were rolled back. The error is ErrCandidateBehind unless the voters have lost that
// entry. recent includes this node.
func CheckCandidate(logEnd lineage.Point, recent map[string]Contact, voters []string) (err error) {
	for id, holder := range recent {
		if !logEnd.Before(holder.Committed) {
			continue
		}
		if votersLost(holder, recent, voters) {
			return fmt.Errorf("a candidate lacks entry %d, which %s has applied. If this persists, %w", holder.Committed.Index, id, errDiverged)
		}
		err = ErrCandidateBehind
	}
	return err
}

// votersLost reports whether no voter is known to have the holder's committed entry, and a majority has lacked it since its commit.
func votersLost(holder Contact, recent map[string]Contact, voters []string) bool {
	lacking := 0
	for _, id := range voters {
		switch voter := recent[id]; {
		case !voter.Committed.Before(holder.Committed), !voter.LogEnd.Before(holder.Committed):
			return false
		case voter.LogEnd.Index > 0 && voter.At.After(holder.since):
			lacking++
		}
	}
	return lacking > len(voters)/2
}
