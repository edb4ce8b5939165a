package httpapi

import (
	"context"

	"github.com/leasehold/leasehold/cluster/store"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/controllers"
	"github.com/leasehold/leasehold/httpapi/internal/decide"
)

// Store is the part of a cluster node that the handlers need. The methods are documented on *cluster.Node, which implements Store.
type Store interface {
	Propose(ctx context.Context, command fsm.Command) (fsm.Result, error)
	Barrier(ctx context.Context) error
	WaitRevision(ctx context.Context, revision uint64) error
	State() *fsm.State
	History() *fsm.History
	Ready() error
	Serving() <-chan struct{}
}

// Writer writes objects for the server's own controllers.
type Writer struct{ *controllers.Writer }

// NewWriter returns a Writer that uses manager as its field manager.
func NewWriter(node Store, manager string) (*Writer, error) {
	w, err := controllers.NewWriter(node, manager)
	return &Writer{w}, err
}

// ErrRefused means that a write was rejected because the state that it was based on has changed. Nothing was written.
var ErrRefused = store.ErrRefused

// NewQuota returns a storage quota of limit bytes. Lease renewals, changes of a Lease's holder and deletes are exempt. All API servers in one node should share
// one Quota.
func NewQuota(node store.Node, limit int64) *store.Quota {
	return store.NewQuota(node, limit, decide.Spared)
}
