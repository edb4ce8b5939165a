package nemesis

import (
	"context"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/jepsen/internal/wait"
)

const (
	// endTime is how long the process of a removed node may take to notice that and end, before it is killed.
	endTime = 10 * time.Second
	// answerTime is how long to ask the cluster for its members before giving up.
	answerTime = 30 * time.Second
)

// A removed node comes back under its name with an empty directory. It has lost the votes and entries that it acknowledged as a member. So
// it counts as damaged until it may join again.

// removeMember removes a node from the cluster and leaves it down. After an error it is unknown whether the node is a member.
func removeMember(a *attack) error {
	node := a.nodes[0]
	defer a.cluster.lock(node)()
	if err := a.cluster.markDamaged(node, a.Name); err != nil {
		return err
	}
	if err := a.operator.Remove(a.ctx, node); err != nil {
		return fmt.Errorf("failed to remove member %s: %w", node, err)
	}
	a.note("removed", "%s", node)
	a.effect = node + " was removed from the cluster"
	a.cluster.want(a.Name, node, func(d *nodeState) { d.down = true })
	wait.Poll(a.ctx, lookEvery, endTime, func() bool { return !a.target.Alive(node) })
	return a.cluster.end(a.target.Kill, node) // also if it has ended, so that the target knows that it should be down
}

// rejoin lets a removed node join again with an empty directory, and waits until it is ready.
func rejoin(a *attack) error {
	if !a.cluster.harmed(a.Name) {
		return nil // no removal was requested
	}
	node := a.nodes[0]
	if err := a.emptyIfRemoved(node); err != nil {
		return a.leaveOut(fmt.Errorf("the node failed to rejoin after fault %s removed it: %w", a.Name, err))
	}
	a.cluster.markRepaired(a.Name)
	if err := a.want(func(d *nodeState) { d.down = false }); err != nil {
		return err
	}
	if a.cluster.mayRun(node) && !a.observer.awaitReady(a.ctx, node, readyTry) {
		a.note("outcome", "the node was restarted to rejoin the cluster, but was still not ready after %s", readyTry)
	}
	return nil
}

// emptyIfRemoved empties a node's directory if the cluster no longer counts it among its members.
func (a *attack) emptyIfRemoved(node string) error {
	defer a.cluster.lock(node)()
	ctx, cancel := context.WithTimeout(a.ctx, answerTime)
	defer cancel()
	member, err := a.operator.Member(ctx, node)
	for err != nil && wait.For(ctx, lookEvery) {
		member, err = a.operator.Member(ctx, node)
	}
	if err != nil || member {
		return err
	}
	if err := a.cluster.end(a.target.Kill, node); err != nil {
		return err
	}
	return a.operator.Renew(node)
}
