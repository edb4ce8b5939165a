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
				n.logger.Warn("another member is starting a new cluster from restored data", "reason", err)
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

// askWhetherMember returns ErrNotMember or ErrWiped if that is the verdict of this node's cluster. If no member knows more than that a
// new cluster is about to form from a restored state, it returns errFormer.
func (n *Node) askWhetherMember(ctx context.Context) error {
	if n.config.JoinDial == nil {
		return nil
	}
	var places []string
	for id := range n.addresses.known() {
		if id != n.config.ID {
			places = append(places, n.addresses.of(id)...)
		}
	}
	question := n.newQuery(toGetVerdict)
	var former error
	for _, address := range nonEmpty(places...) {
		attempt, cancel := context.WithTimeout(ctx, n.varied("stillMemberTimeout", stillMemberTimeout, stillMemberTimeout/4))
		answer, err := n.ask(attempt, address, question)
		cancel()
		switch {
		case errors.Is(err, errFormer):
			former = err
		case answer.ID == "" || !n.believes(answer, question.Committed.Index):
		case err == nil:
			return nil
		case errors.Is(err, ErrNotMember):
			return fmt.Errorf("node %s was removed from the cluster (confirmed with a quorum by %s): %w", n.config.ID, answer.ID, ErrNotMember)
		case errors.Is(err, ErrWiped):
			return err
		}
	}
	return former
}

// believes reports whether a verdict rests on committed state of this node's cluster, no older than what this node had applied when it
// asked. The sender has passed a read barrier (see stillMember). A node without data believes the cluster that its flags name.
func (n *Node) believes(answer response, applied uint64) bool {
	switch {
	case n.core() == nil:
		return true
	case n.peers.handshake(answer.ID, peerport.Introduction{Cluster: answer.Cluster, Incarnation: answer.Incarnation}).Affiliation() != trust.SameCluster:
		if answer.Cluster != "" {
			n.peers.Obstacle.Set(fmt.Errorf("cannot connect to %s: %w", answer.ID, trust.ErrOtherCluster))
		}
		return false
	case answer.Process == "": // versions up to v0.3.1 do not describe their history
		return answer.Revision >= n.State().Revision()
	}
	return !n.peers.compareHistory(answer) && answer.Committed.Index >= max(applied, n.admission.Load())
}

// stillMember returns ErrNotMember or ErrWiped if the node that asks is no longer a member. It waits for a read barrier
// first, because a member that lags may not know the latest changes.
func (n *Node) stillMember(ctx context.Context, question query) error {
	ctx, cancel := context.WithTimeout(ctx, n.varied("stillMemberTimeout", stillMemberTimeout, stillMemberTimeout/4))
	defer cancel()
	if err := n.Barrier(ctx); err != nil {
		return err
	}
	member, recorded := n.machine.Member(question.ID)
	switch {
	case !recorded && !n.configured(question.ID):
		return ErrNotMember
	case member.Incarnation != "" && member.Incarnation != question.Incarnation:
		return ErrWiped
	}
	return nil
}
