package cluster

import (
	"context"
	"crypto/rand"
	"fmt"

	"github.com/leasehold/leasehold/fsm"
)

// backupIDKey is the key of a hidden object in the replicated state. That object's UID is the cluster's ID for backups (see ClusterID).
// It is created on first use. It is stored like any other object, so it needs no higher feature level.
var backupIDKey = fsm.Key{Resource: "cluster", Name: "id"}

// ClusterID is the backup ID: the random ID that appears in the names of a cluster's scheduled backups. It is the same on all nodes, and changes only
// in a restore or recovery.
//
// Despite its name, it is not the cluster ID by which nodes recognize their peers. That ID is Status.Cluster.
type ClusterID struct {
	Name string // the random ID; "" if it has not been created yet
	// Since is the revision at which the cluster started after its last restore or recovery. It is 0 if there was none, or if an old version did it
	// and stored no backup ID.
	Since uint64
}

// ClusterID returns the ID that labels this cluster's backups (not Status.Cluster), and creates it if needed. Its errors are those of Propose.
func (n *Node) ClusterID(ctx context.Context) (ClusterID, error) {
	if id := ClusterIDOf(n.State()); id.Name != "" {
		return id, nil
	}
	// If several nodes propose an ID concurrently, the first proposal wins.
	if _, err := n.Propose(ctx, fsm.Command{Op: fsm.OpCreate, Key: backupIDKey, UID: rand.Text()}); err != nil {
		return ClusterID{}, fmt.Errorf("failed to create the cluster's ID for backups: %w", err)
	}
	id := ClusterIDOf(n.State())
	if id.Name == "" {
		return ClusterID{}, fmt.Errorf("failed to create the cluster's ID for backups: this node has not caught up with the leader yet; try again%.0w", ErrUnavailable)
	}
	return id, nil
}

// ClusterIDOf returns the ID that labels a cluster's backups (not Status.Cluster), as stored in state, or the zero value if there is none.
func ClusterIDOf(state *fsm.State) ClusterID {
	object := state.Get(backupIDKey)
	switch {
	case object == nil:
		return ClusterID{}
	case len(object.Data) == 0:
		return ClusterID{Name: object.UID}
	}
	return ClusterID{Name: object.UID, Since: object.Created}
}

// Contents returns state without the internal objects (the backup ID and the live migration record), leaving only what clients stored.
func Contents(state *fsm.State) *fsm.State { return state.Without(backupIDKey).WithoutMove() }
