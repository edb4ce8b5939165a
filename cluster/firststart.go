package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/cluster/internal/trust"
)

// This file covers what a restored or recovered node checks, and waits for, before it starts its cluster.

// FormerHoldersWait is how long a restored or recovered cluster waits before it serves. Its data may lack a Lease or a renewal that the old cluster has
// acknowledged, and the holder may work until that Lease expires. The wait is the longest default lease duration, that of leaselock.Lead.
const FormerHoldersWait = 25 * time.Second

func (n *Node) formerHoldersWait() time.Duration {
	return n.overridable("formerHoldersWait", FormerHoldersWait, time.Second)
}

func (n *Node) errAwaitingFormerHolders() error {
	return fmt.Errorf("waiting %s before serving the recovered or restored data, so that Leases that only the old cluster knows can expire", n.formerHoldersWait())
}

// mayStartRestoredCluster reports whether a prepared node has neither found a rival nor expired.
func (p *peers) mayStartRestoredCluster() bool {
	return p.Record().Claimant == "" && !p.restoredOrigin.expired()
}

// checkFirstStart returns nil when this restored node may start its cluster, which takes at least FormerHoldersWait. If the old cluster is serving
// again, has newer data, or was also recovered on another node, this node must never start one, so the call blocks until ctx is done.
func (n *Node) checkFirstStart(ctx context.Context) error {
	began := time.Now()
	end := began.Add(n.formerHoldersWait())
	if n.peers.mayStartRestoredCluster() {
		n.logger.Info("not part of a cluster yet", "reason", n.errAwaitingFormerHolders())
		n.readiness.recordFailure(n.errAwaitingFormerHolders())
	}
	// First give the old cluster time to probe this node. If it has a leader, blockStartIfSenderHasLeader then blocks the start.
	n.delayFirstStart(ctx, began.Add(n.listenTime()))
	n.prober.findRivalNode(ctx)
	// Look once more, early enough that a silent host does not prolong the wait.
	n.delayFirstStart(ctx, end.Add(-probeTimeout))
	n.prober.findRivalNode(ctx)
	n.delayFirstStart(ctx, end)

	err := n.blockIfRestoreHasRival(ctx)
	if err == nil && n.peers.restoredOrigin.expired() {
		return errors.New("the recovery or restore was prepared more than an hour ago and has expired: the node must start within an hour of that command. If you still want to replace the old cluster, repeat the recovery or restore, and then start the node")
	}
	return err
}

// delayFirstStart waits until a time, unless ctx is done or the node can no longer start its cluster.
func (n *Node) delayFirstStart(ctx context.Context, until time.Time) {
	for time.Now().Before(until) && n.peers.mayStartRestoredCluster() && ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-time.After(min(surveyRetryInterval, time.Until(until))):
		}
	}
}

func (n *Node) blockIfRestoreHasRival(ctx context.Context) error {
	return n.blockIfRivalFound(ctx, "this node will not start a new cluster, because there would be two. Either node %s was also restored or recovered, or it reports that the old cluster has a leader again or newer data. "+
		"To join that node's cluster, stop this node and run `leasehold repair` with --config and an administrator's --kubeconfig (add --join if the cluster has new addresses). "+
		"If that cluster has no quorum, first run `leasehold recover` on the node that `leasehold status` recommends. "+
		"To discard that cluster's writes instead, stop its nodes and repeat the recovery or restore")
}

// blockStartIfSenderHasLeader handles a probe that a node receives before its cluster has formed. If the sender has a leader, a cluster still works, and
// a restored one would shut it down or compete with it. So the node with the restored data permanently blocks its start, unless the recovery was
// forced. Any other initial member reports the sender to that node (see identity.ProbedBy).
func (p *peers) blockStartIfSenderHasLeader(from query) {
	switch phase := p.node.lifecycle.load().phase; {
	case !from.HasLeader:
	case phase == waiting:
		p.ProbedBy.Set(fmt.Errorf("%s at %s", from.ID, from.Address))
	case phase == restoring && p.restoredOrigin.checksAtFirstStart() && !p.restoredOrigin.Forced:
		p.node.saveClusterHintForRepair(from.ID, from.Incarnation)
		p.ClaimedBy(from.ID + " at " + from.Address)
	}
}

// findRivalNode runs before a restored node starts its cluster. It probes the old members for a node that makes the start unsafe: one that was also
// recovered, or one whose cluster has a leader or newer data. It records the first such node in trust.Record.Claimant, which blocks the start.
func (p *prober) findRivalNode(ctx context.Context) {
	n := p.node
	for probeAgain := true; probeAgain && ctx.Err() == nil && n.peers.mayStartRestoredCluster(); {
		probeAgain = false
		for address, other := range p.askAll(ctx, n.peers.restoredOrigin.OldPeers, n.newQuery(purposeProbe)) {
			if other.ReplacedBy != "" || other.Process == n.peers.processID {
				continue
			}
			switch n.peers.generation().Precedence(n.config.ID, other.ID, other.generation(), n.peers.restoredOrigin.isOutdatedBy(other, n.config.Advertise)) {
			case trust.Yield:
				n.saveClusterHintForRepair(other.ID, other.Incarnation)
				n.peers.ClaimedBy(other.ID + " at " + address)
				return
			case trust.Wait: // the other node was also recovered and has not started yet, so probe again until it either starts or gives up
				probeAgain = true
				time.Sleep(surveyRetryInterval)
			}
		}
	}
}
