package cluster

import (
	"fmt"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leasehold/leasehold/cluster/internal/datadir"
)

var (
	// ErrSound says that a data directory is sound (undamaged), and so needs no repair.
	ErrSound = datadir.ErrSound
	// ErrDiffers says that this node's state is corrupt: a majority of the members has another state at the same log index. The cause is
	// faulty memory, a faulty disk or a bug, and none of this node's responses can be trusted.
	ErrDiffers = datadir.ErrDiffers
	// ErrOtherCluster says that a data directory does not belong to the cluster whose members were passed to Repair.BelongsTo.
	ErrOtherCluster = datadir.ErrOtherCluster
	// ErrNoCluster says that a data directory has no record of which cluster it belongs to.
	ErrNoCluster = datadir.ErrNoCluster
)

// Inspect checks that the node with the given ID could start with the existing data directory dir. It reads the same files as a starting node, and changes
// nothing. If a process is using the directory, inUse is true, and the snapshots and log are not checked.
func Inspect(dir, id string) (inUse bool, err error) { return datadir.Inspect(dir, id) }

// InUse reports whether a process has locked a data directory. It briefly takes the lock itself, which is harmless because a starting node retries.
func InUse(dir string) (bool, error) { return datadir.InUse(dir) }

// IncarnationOf returns the incarnation (the random ID) of a data directory that contains data.
func IncarnationOf(dir string) (string, error) { return datadir.IncarnationOf(dir) }

func checkIsBootstrapMember(id string, initial map[string]string) error {
	if _, ok := initial[id]; !ok {
		return fmt.Errorf("node %q is not among the initial members", id)
	}
	if lowest := lowestID(initial); id != lowest {
		return fmt.Errorf("only %s forms the cluster, because it is the initial member with the lowest ID. Restore on %[1]s, and start %[2]s with an empty data directory", lowest, id)
	}
	return nil
}

type repair = datadir.Repair // lets Repair embed the type without exporting the field

// Repair is a repair in progress, and holds the lock on a stopped node's data directory. BeginRepair diagnoses the directory. The method Empty then moves
// its contents aside, so that the node rejoins as a new member at its next start. Calling Empty is safe only after the cluster has removed the node,
// because the node forgets votes and log acknowledgements on which the other members may rely.
type Repair struct{ *repair }

// BeginRepair locks and diagnoses the given node's existing data directory. It changes no more than starting the node would. It returns
// ErrSound if no repair is needed. It also fails if the directory is in use or was prepared for another operation, and on file system errors.
func BeginRepair(dir, id string, logger hclog.Logger) (*Repair, error) {
	r, err := datadir.BeginRepair(dir, id, logger)
	if err != nil {
		return nil, err
	}
	return &Repair{r}, nil
}

// BelongsTo returns nil if the directory belongs to the cluster with the given members, and ErrOtherCluster or ErrNoCluster if not. At least one member must
// have the incarnation (data directory ID) that the directory has on record for it. Node IDs alone prove nothing, because many clusters have a node "n1".
func (r *Repair) BelongsTo(members []MemberStatus) error {
	return r.repair.BelongsTo(dataDirIDs(members))
}

// Empty moves the directory's contents to a new subdirectory, and returns its path ("" if there was nothing to move). The cluster must
// already have removed the node. After an error, start over with BeginRepair.
//
// At its next start, the node joins through the addresses in the parameter join, and stays a non-voter if nonvoter is true. The member list is saved
// in the directory, so that a later repair can still call BelongsTo.
func (r *Repair) Empty(join []string, nonvoter bool, members []MemberStatus, now time.Time) (movedTo string, err error) {
	return r.repair.Empty(join, nonvoter, dataDirIDs(members), now)
}

// dataDirIDs maps each member's node ID to the random ID of its data directory, or to "" if the member has not joined yet.
func dataDirIDs(members []MemberStatus) datadir.Members {
	known := make(datadir.Members)
	for _, member := range members {
		known[member.ID] = member.Incarnation
	}
	return known
}
