package serve

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync/atomic"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/store"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/serve/nodemetrics"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi"
)

// volume is the file system of the data directory.
type volume struct {
	quota int64       // in bytes; a fifth of the volume's size, which leaves space for three snapshots and the log
	full  atomic.Bool // whether the last Raft snapshot failed because the disk was full

	lastSnapshot lastAttempt
}

func newVolume(dir string) *volume {
	if size := nodemetrics.VolumeSize(dir); size > 0 {
		return &volume{quota: int64(size / 5)}
	}
	return &volume{quota: math.MaxInt64}
}

// observeSnapshots wraps meters.Snapshot so that the result of each Raft snapshot also updates v.
func (v *volume) observeSnapshots(meters cluster.Meters) cluster.Meters {
	next := meters.Snapshot
	meters.Snapshot = func(err error) {
		v.full.Store(diskFull(err))
		v.lastSnapshot.record(err)
		next(err)
	}
	return meters
}

// quotaEnforcingNode enforces --quota-bytes on writes from clients of the API port and the etcd port. The controllers and the identity
// Lease bypass the quota by writing to the cluster.Node directly.
type quotaEnforcingNode struct {
	*cluster.Node
	quota         *store.Quota
	volume        *volume
	diskFullQuota *store.Quota // replaces quota while the volume is full, to keep space for renewals; nil unless it is lower than quota
}

func newQuotaEnforcingNode(node *cluster.Node, quotaBytes int64, dataVolume *volume) quotaEnforcingNode {
	n := quotaEnforcingNode{Node: node, quota: httpapi.NewQuota(node, quotaBytes), volume: dataVolume}
	if dataVolume.quota < quotaBytes {
		n.diskFullQuota = httpapi.NewQuota(node, dataVolume.quota)
	}
	return n
}

func (n quotaEnforcingNode) Propose(ctx context.Context, command fsm.Command) (fsm.Result, error) {
	if n.diskFullQuota == nil || !n.volume.full.Load() {
		return n.quota.Propose(ctx, command)
	}
	result, err := n.diskFullQuota.Propose(ctx, command)
	if errors.Is(err, store.ErrQuota) {
		err = fmt.Errorf("%w: the node's disk has no space for a snapshot; renewals, takeovers and deletes still work", store.ErrQuota)
	}
	return result, err
}
