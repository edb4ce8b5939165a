package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/cluster/internal/peerport"
	"github.com/leasehold/leasehold/cluster/internal/trust"
)

const (
	// removalEvery is how often a node checks whether it may have been removed.
	removalEvery = 500 * time.Millisecond
	// removalAfter is how long a node without a leader waits before it asks the other members whether it was removed, and between such checks.
	removalAfter = 3 * time.Second
)

// Removed returns a channel that is closed once the cluster has confirmed that this node is no longer a member. From
// then on the node serves nothing and should be closed. RemovedBy returns the reason.
func (n *Node) Removed() <-chan struct{} { return n.lifecycle.removed }

// RemovedBy returns why Removed is closed: an error that wraps ErrNotMember, or ErrWiped if the cluster now knows this
// node's ID with another data directory. Before that it returns nil.
func (n *Node) RemovedBy() error { return n.lifecycle.load().removedBy }

// watchMembership asks the other members whether this node is still a member, whenever it may have been removed: it is missing from Raft's
// latest configuration, a member has rejected its incarnation, or it has had no leader for removalAfter. It runs until ctx is done. A node
// that was partitioned during its removal has no other way to find out.
func (n *Node) watchMembership(ctx context.Context) {
	ticker := time.NewTicker(n.varied("removalEvery", removalEvery, removalEvery/4))
	defer ticker.Stop()
	waitingSince := time.Now() // when a leader was last known, or the members were last asked
	timeout := n.varied("removalAfter", removalAfter, removalAfter/10)
	warned := false
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		if !n.leaderless() {
			waitingSince = time.Now()
		}
		if !n.incarnationRejected.Swap(false) && time.Since(waitingSince) < timeout && (n.inConfiguration(n.config.ID) || len(n.servers()) == 0) {
			continue
		}
		waitingSince = time.Now()
		err := n.askWhetherMember(ctx)
		switch {
		case err == nil:
		case errors.Is(err, errFormerClusterData): // do not exit: a majority of this node's cluster may come back
			if !warned {
				n.logger.Warn("another member is starting a new cluster from restored data", "reason", err)
			}
			warned = true
		default:
			n.readiness.stop() // first, so that the node is already unready when Removed is closed
			n.lifecycle.remove(err)
			return
		}
	}
}

// leaderless reports whether this node may have no leader. It is always true before the admission index is reached, because the election
// timeout is then infinite, and Raft would not notice a lost leader.
func (n *Node) leaderless() bool {
	current, _ := n.leaders.View()
	return current.Leader == "" || n.admissionIndex.Load() != 0
}

// askWhetherMember returns ErrNotMember or ErrWiped if a quorum of this node's cluster confirms it. If it gets no trusted response, but a
// member is about to bootstrap from a restored state, it returns errFormerClusterData. Otherwise it returns nil.
func (n *Node) askWhetherMember(ctx context.Context) error {
	if n.config.JoinDial == nil {
		return nil
	}
	var addresses []string
	for id := range n.addresses.known() {
		if id != n.config.ID {
			addresses = append(addresses, n.addresses.of(id)...)
		}
	}
	req := n.newQuery(toCheckMembership)
	var restoreErr error
	for _, address := range distinct(addresses...) {
		attempt, cancel := context.WithTimeout(ctx, n.varied("stillMemberTimeout", stillMemberTimeout, stillMemberTimeout/4))
		resp, err := n.sendQuery(attempt, address, req)
		cancel()
		switch {
		case errors.Is(err, errFormerClusterData):
			restoreErr = err
		case resp.ID == "" || !n.trustsMembershipResponse(resp, req.Committed.Index):
		case err == nil:
			return nil
		case errors.Is(err, ErrNotMember):
			return fmt.Errorf("node %s was removed from the cluster (confirmed with a quorum by %s): %w", n.config.ID, resp.ID, ErrNotMember)
		case errors.Is(err, ErrWiped):
			return err
		}
	}
	return restoreErr
}

// trustsMembershipResponse reports whether resp is based on committed state of this node's cluster that is at least as new as the index
// applied. The responder has passed a read barrier (see checkMembership). A node without data trusts whichever cluster its flags name.
func (n *Node) trustsMembershipResponse(resp response, applied uint64) bool {
	switch {
	case n.raft() == nil:
		return true
	case n.peers.handshake(resp.ID, peerport.Introduction{Cluster: resp.Cluster, Incarnation: resp.Incarnation}).Affiliation() != trust.SameCluster:
		if resp.Cluster != "" {
			n.peers.Obstacle.Set(fmt.Errorf("cannot connect to %s: %w", resp.ID, trust.ErrOtherCluster))
		}
		return false
	case resp.Process == "": // versions up to v0.3.1 do not report their committed log
		return resp.Revision >= n.State().Revision()
	}
	return !n.peers.compareHistory(resp) && resp.Committed.Index >= max(applied, n.admissionIndex.Load())
}

// checkMembership returns ErrNotMember or ErrWiped if the sender of req is no longer a member. It waits for a read barrier first, because a
// lagging member may not know the latest changes.
func (n *Node) checkMembership(ctx context.Context, req query) error {
	ctx, cancel := context.WithTimeout(ctx, n.varied("stillMemberTimeout", stillMemberTimeout, stillMemberTimeout/4))
	defer cancel()
	if err := n.Barrier(ctx); err != nil {
		return err
	}
	member, recorded := n.machine.Member(req.ID)
	switch {
	case !recorded && !n.inConfiguration(req.ID):
		return ErrNotMember
	case member.Incarnation != "" && member.Incarnation != req.Incarnation:
		return ErrWiped
	}
	return nil
}
