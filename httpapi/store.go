package httpapi

import (
	"context"

	"github.com/leasehold/leasehold/cluster/store"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/controllers"
	"github.com/leasehold/leasehold/httpapi/internal/decide"
)

// Store holds the methods of a cluster node that the verbs need. *cluster.Node implements it, and states their contracts.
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

// NewWriter returns a Writer whose fields are owned by manager.
func NewWriter(node Store, manager string) (*Writer, error) {
	w, err := controllers.NewWriter(node, manager)
	return &Writer{w}, err
}

// ErrRefused means that the state which a write was based on has changed. Nothing was written.
var ErrRefused = store.ErrRefused

// NewQuota returns a quota of limit bytes that spares renewals, takeovers and deletes. All servers of a node should propose through one.
func NewQuota(node store.Node, limit int64) *store.Quota {
	return store.NewQuota(node, limit, decide.Spared)
}
