package serve

import (
	"context"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/store"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi"
)

// clientNode is a node as the clients of both ports use it: their writes are subject to --quota-bytes. The controllers and the identity
// Lease write to the node itself.
type clientNode struct {
	*cluster.Node
	quota *store.Quota
}

func newClientNode(node *cluster.Node, quotaBytes int64) clientNode {
	return clientNode{node, httpapi.NewQuota(node, quotaBytes)}
}

func (n clientNode) Propose(ctx context.Context, command fsm.Command) (fsm.Result, error) {
	return n.quota.Propose(ctx, command)
}
