package admin

import (
	"context"
	"io"
	"net/http"
	"sync/atomic"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/backup"
	"github.com/leasehold/leasehold/cluster/store"
	"github.com/leasehold/leasehold/cmd/internal/version"
	"github.com/leasehold/leasehold/httpapi"
)

// SnapshotPath answers with a backup of everything that is stored, at a revision no older than the request.
const SnapshotPath = "/leasehold/v1/snapshot"

// streamsAtOnce bounds how many backups are read from one node at a time: each keeps its state in memory.
const streamsAtOnce = 2

// StreamSnapshot streams the state of a node's store. Writers do not wait for it.
func StreamSnapshot(node httpapi.Store, id string, ancestry func() string) func(*http.Request) (func(io.Writer) error, error) {
	var under atomic.Int32
	return func(r *http.Request) (func(io.Writer) error, error) {
		ctx, cancel := context.WithTimeout(r.Context(), Timeout) // without a quorum only this ends the barrier
		defer cancel()
		state, err := store.Newest(ctx, node) // during a move it refuses: a cluster that began with the copy would serve old Leases
		if err != nil {
			return nil, err
		}
		return func(w io.Writer) error {
			defer under.Add(-1)
			_, err := backup.Write(w, cluster.Contents(state), backup.Manifest{
				Version: version.Number, Saved: time.Now(), Node: id, Cluster: cluster.ClusterIDOf(state).Name, Ancestry: ancestry(),
			})
			return err
		}, enter(&under)
	}
}

// enter counts one more stream, or returns an error if there are streamsAtOnce.
func enter(under *atomic.Int32) error {
	if under.Add(1) > streamsAtOnce {
		under.Add(-1)
		return apierrors.NewTooManyRequests("too many backups are being downloaded from this node; try again later, or use another node", 10)
	}
	return nil
}

// RevisionBump is how far a restored cluster's revisions are ahead of those of the backup: more than any cluster makes between a backup
// and its loss.
const RevisionBump = 1_000_000_000
