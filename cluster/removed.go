package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"
)

const (
	// removalEvery is how often a node checks whether it may have been removed.
	removalEvery = 500 * time.Millisecond
	// removalAfter is how long a node knows no leader before it asks the other members, and the pause before it asks again.
	removalAfter = 3 * time.Second
)

// Removed returns a channel that is closed once the cluster has confirmed that this node is no longer a member. From
// then on the node serves nothing and should be closed. RemovedBy returns the reason.
func (n *Node) Removed() <-chan struct{} { return n.life.removed }

// RemovedBy returns why Removed is closed: an error that wraps ErrNotMember, or ErrWiped if the cluster now knows this
// node's ID with another data directory. Before that it returns nil.
func (n *Node) RemovedBy() error { return n.life.now().removedBy }

// watchMembership asks the other members whether this node still is one, whenever it may have been removed: Raft's
// newest configuration does not contain it, a member knows its ID with another data directory, or it has known no
// leader for removalAfter. It runs until ctx ends. A node that was cut off when it was removed learns of it in no other way.
func (n *Node) watchMembership(ctx context.Context) {
	ticker := time.NewTicker(n.varied("removalEvery", removalEvery, removalEvery/4))
	defer ticker.Stop()
	quiet := time.Now() // when a leader was last known, or the members were last asked
	patience := n.varied("removalAfter", removalAfter, removalAfter/10)
	warned := false
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		if !n.leaderless() {
			quiet = time.Now()
		}
		if !n.doubted.Swap(false) && time.Since(quiet) < patience && (n.configured(n.config.ID) || len(n.servers()) == 0) {
			continue
		}
		quiet = time.Now()
		err := n.askWhetherMember(ctx)
		switch {
		case err == nil:
		case errors.Is(err, errFormer): // no reason to end: a majority of this node's cluster may come back
			if !warned {
				n.logger.Warn("another member begins a new cluster with a restored state", "reason", err)
			}
			warned = true
		default:
			n.readiness.stop() // first, since a node whose Removed is closed is not ready
			n.life.remove(err)
			return
		}
	}
}

// leaderless reports whether this node may have no leader. Before its admission, Raft never gives up on the last one.
func (n *Node) leaderless() bool {
	current, _ := n.leaders.View()
	return current.Leader == "" || n.admission.Load() != 0
}

// askWhetherMember returns ErrNotMember or ErrWiped if a member of a running cluster answers that this node is not one.
// If no member knows more than that a new cluster is about to form from a restored state, it returns errFormer.
func (n *Node) askWhetherMember(ctx context.Context) error {
	if n.config.JoinDial == nil {
		return nil
	}
	places := make(map[string]bool)
	for id := range n.addresses.known() {
		for _, address := range n.addresses.of(id) {
			places[address] = id != n.config.ID
		}
	}
	var former error
	for address, other := range places {
		if !other {
			continue
		}
		attempt, cancel := context.WithTimeout(ctx, n.varied("stillMemberTimeout", stillMemberTimeout, stillMemberTimeout/4))
		answer, err := n.askToJoin(attempt, address, true)
		cancel()
		switch {
		case err == nil:
			return nil
		case errors.Is(err, ErrNotMember):
			return fmt.Errorf("node %s was removed from the cluster, as %s says: %w", n.config.ID, answer.ID, ErrNotMember)
		case errors.Is(err, ErrWiped) && !n.outlived(answer):
			return err
		case errors.Is(err, errFormer):
			former = err
		}
	}
	return former
}

// outlived reports whether an answer comes from a node of the former cluster, from whose state this node's cluster was
// restored. Nodes of the former cluster may return at addresses that this node still knows, and take this node for a
// wiped one. A restored cluster has higher revisions than the former one.
func (n *Node) outlived(answer joinAnswer) bool {
	known := n.addresses.incarnationOf(answer.ID)
	return known != "" && known != answer.Incarnation && answer.Revision < n.State().Revision()
}
