package serve

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync/atomic"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/store"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/nodemetrics"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi"
)

// volume is the file system of the data directory.
type volume struct {
	quota int64       // bytes; a fifth of its size, which leaves space for three snapshots and the log
	full  atomic.Bool // the last snapshot did not fit
}

func newVolume(dir string) *volume {
	if size := nodemetrics.VolumeSize(dir); size > 0 {
		return &volume{quota: int64(size / 5)}
	}
	return &volume{quota: math.MaxInt64}
}

// observe returns meters that also keep full up to date.
func (v *volume) observe(meters cluster.Meters) cluster.Meters {
	count := meters.Snapshot
	meters.Snapshot = func(err error) {
		v.full.Store(diskFull(err))
		count(err)
	}
	return meters
}

// clientNode is a node as the clients of both ports use it: their writes are subject to --quota-bytes. The controllers and the identity
// Lease write to the node itself.
type clientNode struct {
	*cluster.Node
	quota   *store.Quota
	volume  *volume
	reduced *store.Quota // applies while the volume is full, to save the remaining space for renewals; nil unless it is lower
}

func newClientNode(node *cluster.Node, quotaBytes int64, data *volume) clientNode {
	n := clientNode{Node: node, quota: httpapi.NewQuota(node, quotaBytes), volume: data}
	if data.quota < quotaBytes {
		n.reduced = httpapi.NewQuota(node, data.quota)
	}
	return n
}

func (n clientNode) Propose(ctx context.Context, command fsm.Command) (fsm.Result, error) {
	if n.reduced == nil || !n.volume.full.Load() {
		return n.quota.Propose(ctx, command)
	}
	result, err := n.reduced.Propose(ctx, command)
	if errors.Is(err, store.ErrQuota) {
		err = fmt.Errorf("%w: the node's disk has no space for a snapshot; renewals, takeovers and deletes still work", store.ErrQuota)
	}
	return result, err
}
