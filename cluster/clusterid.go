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

// ClusterID is the backup ID: it identifies the cluster that wrote a backup. It is the same on all nodes and never changes, and a restored
// or recovered cluster gets a new one. For the ID by which nodes recognize their cluster, see Status.Cluster.
type ClusterID struct {
	Name  string // random; "" if none has been needed yet
	Since uint64 // first revision after a restore or recovery; 0 if the cluster started empty or predates backup IDs
}

// ClusterID returns the backup ID of this node's cluster. Errors: those of Propose.
func (n *Node) ClusterID(ctx context.Context) (ClusterID, error) {
	if id := ClusterIDOf(n.State()); id.Name != "" {
		return id, nil
	}
	// If several nodes propose an ID concurrently, the first proposal wins.
	if _, err := n.Propose(ctx, fsm.Command{Op: fsm.OpCreate, Key: backupIDKey, UID: rand.Text()}); err != nil {
		return ClusterID{}, fmt.Errorf("create the backup ID: %w", err)
	}
	id := ClusterIDOf(n.State())
	if id.Name == "" {
		return ClusterID{}, fmt.Errorf("create the backup ID: this node lags behind: %w", ErrUnavailable)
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

// Contents returns only the objects that clients stored: the state without the backup ID and the live migration record.
func Contents(state *fsm.State) *fsm.State { return state.Without(backupIDKey).WithoutMove() }
