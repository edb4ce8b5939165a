package cluster

import (
	"context"
	"crypto/rand"
	"fmt"

	"github.com/leasehold/leasehold/fsm"
)

// backupIDKey is the key of a hidden object in the replicated state. That object's UID is the cluster's ID for backups (see ClusterID).
// It is created on first use. Older versions can read it like any other object, so creating it does not require a higher feature level.
var backupIDKey = fsm.Key{Resource: "cluster", Name: "id"}

// ClusterID identifies a cluster in the names of its scheduled backups, and is therefore also called the backup ID. It is random, the same on all
// nodes, and changes only in a restore or recovery. Nodes recognize their peers by a different ID, Status.Cluster.
type ClusterID struct {
	Name  string // the random ID; "" if it has not been created yet
	Since uint64 // the first revision after the last restore or recovery; 0 if there was none, or if it was done by a version without ClusterID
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
