package serve

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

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

// quotaMetrics shows a quota and how much of it is used.
func quotaMetrics(node interface{ State() *fsm.State }, quotaBytes int64) []prometheus.Collector {
	return []prometheus.Collector{
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "leasehold_stored_bytes", Help: "Size of the stored objects of all kinds, as the quota counts it.",
		}, func() float64 { return float64(node.State().Bytes()) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "leasehold_quota_bytes", Help: "Value of leasehold_stored_bytes above which this node refuses creates and growth.",
		}, func() float64 { return float64(quotaBytes) }),
	}
}
