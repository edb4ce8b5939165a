package cluster

import (
	"context"
	"crypto/rand"
	"fmt"

	"github.com/leasehold/leasehold/fsm"
)

// backupIDKey is the key of the object whose UID is the backup ID. The API has no path to it. The object is created
// when the ID is first needed. Every version can read it, so it needs no feature level.
var backupIDKey = fsm.Key{Resource: "cluster", Name: "id"}

// ClusterID is a cluster's backup ID, which tells its backups from those of other clusters. It is the same on all nodes and never
// changes. A cluster that begins with the state of another one has its own. It is not the cluster ID that peers compare, Status.Cluster.
type ClusterID struct {
	Name  string // random; "" if none has been needed yet
	Since uint64 // the revision at which the cluster began with another one's state; 0 if it began empty, or before clusters had IDs
}

// ClusterID returns the backup ID of this node's cluster. Errors: those of Propose.
func (n *Node) ClusterID(ctx context.Context) (ClusterID, error) {
	if id := ClusterIDOf(n.State()); id.Name != "" {
		return id, nil
	}
	// Of several nodes that propose one at the same time, the first is accepted.
	if _, err := n.Propose(ctx, fsm.Command{Op: fsm.OpCreate, Key: backupIDKey, UID: rand.Text()}); err != nil {
		return ClusterID{}, fmt.Errorf("create the cluster ID: %w", err)
	}
	id := ClusterIDOf(n.State())
	if id.Name == "" {
		return ClusterID{}, fmt.Errorf("create the cluster ID: this node lags behind: %w", ErrUnavailable)
	}
	return id, nil
}

// ClusterIDOf returns the backup ID of the cluster to which a state belongs.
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

// Contents returns the state without the backup ID and the record of a move: only the objects that clients stored.
func Contents(state *fsm.State) *fsm.State { return state.Without(backupIDKey).WithoutMove() }
