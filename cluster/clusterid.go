package cluster

import (
	"context"
	"crypto/rand"
	"fmt"

	"github.com/leasehold/leasehold/fsm"
)

// backupIDKey is the key of a hidden object in the state, whose UID is the backup ID (see ClusterID). The object is created when the ID is
// first needed. It is an ordinary object that older versions can read, so creating it requires no feature level.
var backupIDKey = fsm.Key{Resource: "cluster", Name: "id"}

// ClusterID identifies a cluster in the names of its scheduled backups, and is therefore also called the backup ID. It is random, the same on all
// nodes, and changes only in a restore or recovery. Nodes recognize their peers by a different ID, Status.Cluster.
type ClusterID struct {
	Name  string // the random ID; "" if it has not been created yet
	Since uint64 // first revision after a restore or recovery; 0 if the cluster started empty, or under a version that had no ClusterID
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
