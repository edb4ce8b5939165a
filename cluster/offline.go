package cluster

import (
	"fmt"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leasehold/leasehold/cluster/internal/datadir"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/backup"
)

// This file has what is done with a data directory while its node does not run.

var (
	// ErrSound says that nothing is wrong with a data directory.
	ErrSound = datadir.ErrSound
	// ErrDiffers says that this node's state is wrong: a majority of the members has another state at the same index of the
	// log. The cause is a fault of memory, of a disk or of this program, and no answer of this node can be relied on.
	ErrDiffers = datadir.ErrDiffers
	// ErrOtherCluster says that a data directory belongs to another cluster than the one that was asked.
	ErrOtherCluster = datadir.ErrOtherCluster
	// ErrNoCluster says that nothing in a data directory tells which cluster it belongs to.
	ErrNoCluster = datadir.ErrNoCluster
)

// Inspect returns an error if node id could not start with the existing data directory dir. It reads what a start reads
// and changes nothing. If a process uses the directory, inUse is true, and snapshots and log are not checked.
func Inspect(dir, id string) (inUse bool, err error) { return datadir.Inspect(dir, id) }

// InUse reports whether a process has locked a data directory. It takes the locks for a moment only; a node that starts
// at that moment tries again.
func InUse(dir string) (bool, error) { return datadir.InUse(dir) }

// IncarnationOf returns the name by which a cluster knows a data directory that holds data.
func IncarnationOf(dir string) (string, error) { return datadir.IncarnationOf(dir) }

// Restore prepares the data directory of a node that will form a new cluster: the cluster then begins with state, at revision. That
// revision must be higher than any that a client of the former cluster may know. The node must be the initial member that forms the
// cluster; the other members begin empty. The directory must not exist or be empty, and after an error it is as it was.
func Restore(dir, id string, initial map[string]string, state *fsm.State, revision uint64, manifest backup.Manifest) error {
	if err := checkFirstMember(id, initial); err != nil {
		return err
	}
	return datadir.Restore(dir, origin{}.stamp(state, revision), revision, manifest)
}

func checkFirstMember(id string, initial map[string]string) error {
	if _, ok := initial[id]; !ok {
		return fmt.Errorf("node %q is not among the initial members", id)
	}
	if lowest := lowestID(initial); id != lowest {
		return fmt.Errorf("only %s forms the cluster: restore there, and start %s with an empty directory", lowest, id)
	}
	return nil
}

// Salvage returns the state in the data directory of a node that does not run: its newest snapshot and all entries of its log after that.
// The last entries may hold changes that no majority ever had. Salvage changes nothing in the directory that the node needs. Errors name
// the file that is damaged or missing.
func Salvage(dir string, logger hclog.Logger) (*fsm.State, error) {
	data, err := datadir.Salvage(dir, logger)
	return data.State, err
}

type repair = datadir.Repair

// Repair is the data directory of a node that does not run, locked by this process. BeginRepair finds out what is wrong with it. Empty
// moves its contents away, so that at its next start the node joins the cluster as a new one would. That is safe only once the cluster
// has removed the node. The node has then forgotten votes and acknowledgements that the other members may have counted, and must not vote
// or acknowledge again before they count without it.
type Repair struct{ *repair }

// BeginRepair locks the existing data directory of node id and finds out what is wrong with it. It changes nothing that a start would not
// change. Errors: ErrSound; that another process uses the directory; that it was prepared for something else; those of the file system.
func BeginRepair(dir, id string, logger hclog.Logger) (*Repair, error) {
	r, err := datadir.BeginRepair(dir, id, logger)
	if err != nil {
		return nil, err
	}
	return &Repair{r}, nil
}

// BelongsTo returns nil if the directory belongs to the cluster with these members: it must know at least one of them, which may be its
// own node, by the same incarnation as the cluster. IDs alone prove nothing: many clusters have an n1. Errors: ErrOtherCluster,
// ErrNoCluster.
func (r *Repair) BelongsTo(members []MemberStatus) error {
	return r.repair.BelongsTo(incarnations(members))
}

// Empty moves the contents of the directory to a new directory below it, and prepares the node's next start: the node then asks at the
// addresses in join to become a member and, with nonvoter, waits for its promotion by command. members are those of the cluster. A Repair
// that continues this one recognizes the cluster by them. kept is the path of the new directory, "" if there was nothing to move. The
// cluster must have removed the node. After an error, begin again.
func (r *Repair) Empty(join []string, nonvoter bool, members []MemberStatus, now time.Time) (kept string, err error) {
	return r.repair.Empty(join, nonvoter, incarnations(members), now)
}

// incarnations returns the incarnation of each member, "" for one that is awaited.
func incarnations(members []MemberStatus) datadir.Members {
	known := make(datadir.Members)
	for _, member := range members {
		known[member.ID] = member.Incarnation
	}
	return known
}
