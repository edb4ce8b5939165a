package httpapi

import (
	"github.com/leasehold/leasehold/cluster/store"
	"github.com/leasehold/leasehold/httpapi/internal/decide"
)

// NewQuota returns a quota of limit bytes that spares renewals, takeovers and deletes. All servers of a node should propose through one.
func NewQuota(node store.Node, limit int64) *store.Quota {
	return store.NewQuota(node, limit, decide.Spared)
}
