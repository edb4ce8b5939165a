package nemesis

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/leasehold/leasehold/jepsen/internal/wait"
)

// startTime is how long a damaged node may take to answer, before it counts as refusing its files.
const startTime = 4 * time.Second

// A node whose files are damaged may have lost votes and entries that it acknowledged. Restoring its old files is safe only if it has taken
// no part in the cluster since, because it would forget what it did in between. So a damaged node first starts cut off from the others. If
// it refuses its files, it gets the old ones back. If it accepts them, it is connected and keeps them for good.

// damage changes the files of a node and starts it with them. The node is cut off from the others, unless it is empty.
func damage(a *attack) error {
	node := a.nodes[0]
	if err := kill(a); err != nil {
		return err
	}
	what, err := a.cluster.harm(node, a.Name, a.Damage, a.Seed)
	if a.Damage == FlipSnapshotBit && errors.Is(err, ErrUnsupported) { // it has no snapshot yet
		what, err = a.cluster.harm(node, a.Name, FlipBit, a.Seed)
	}
	a.note("damage", "%s", what)
	if err != nil {
		return err
	}
	if a.Damage != Wipe {
		if err := cutOff(a); err != nil {
			return err
		}
	}
	a.struck = time.Now()
	return a.want(func(d *nodeState) { d.down = false })
}

// connectIfStarted connects the node to the others if it starts with its damaged files.
func connectIfStarted(a *attack) error {
	node := a.nodes[0]
	switch {
	case wait.Poll(a.ctx, lookEvery, startTime, func() bool { return a.observer.look(a.ctx, node)[0].answered() }):
		a.accept("the node started with the corrupted files")
		return a.cut(nil)
	case a.ctx.Err() != nil:
	case !a.cluster.mayRun(node):
		a.note("outcome", "not tested: another fault kept the node from running")
	default:
		a.note("outcome", "the node did not start with the corrupted files")
		a.effect = node + " did not start with its corrupted files"
	}
	return nil
}

// accept records that the node takes part in the cluster with its damaged files. The fault's claim on the node ends.
func (a *attack) accept(outcome string) {
	a.accepted, a.struck = true, time.Now()
	a.cluster.unclaim(a.Name)
	a.note("outcome", "%s", outcome)
}

// failedLater reports that a node accepted its damaged files and afterwards did not answer.
func failedLater(a *attack) string {
	failed := len(slices.DeleteFunc(a.observer.since(a.struck, a.nodes...), observation.answered))
	return textIf(a.accepted && failed > 0, "%s started with its corrupted files, then did not respond to %d status requests", a.nodes[0], failed)
}

// stayedOut reports that the cluster did not accept a node without its files.
func stayedOut(a *attack) string {
	return textIf(!a.accepted, "%s did not become ready with an empty data directory", a.nodes[0])
}

// checkStaysOut checks that a node without its files stays out of the cluster.
func checkStaysOut(a *attack) error {
	node := a.nodes[0]
	for a.ctx.Err() == nil {
		if o := a.observer.look(a.ctx, node)[0]; o.err == nil && (o.sample.Ready || o.sample.Role == leading) {
			a.accept("the cluster readmitted the empty node")
			return fmt.Errorf("%s lost all its files and %w", node, ErrLetIn)
		}
		a.sleep(lookEvery)
	}
	a.note("outcome", "the cluster did not readmit the empty node")
	return nil
}

// ErrLetIn means that the cluster accepted a node that had lost all its files as the member that it was before.
var ErrLetIn = errors.New("was wrongly readmitted to the cluster under its old node ID")

// undoDamage restores the old files of the node, unless it took part in the cluster with the damaged ones.
func undoDamage(a *attack) error {
	if a.accepted || !a.cluster.harmed(a.Name) {
		return nil
	}
	if err := errors.Join(kill(a), a.cluster.restore(a.nodes[0], a.Name)); err != nil {
		return a.leaveOut(fmt.Errorf("failed to restore the node's files after fault %s corrupted them: %w", a.Name, err))
	}
	return nil
}

// leaveOut stops the fault's node for good, before it can reach the others. Its error includes the reason.
func (a *attack) leaveOut(reason error) error {
	a.note("leftOut", "%s", a.nodes[0])
	return errors.Join(reason, a.cluster.leaveOut(a.ctx, a.nodes[0], reason.Error()))
}

func drawBitFlip(r *rand.Rand, c *Choice) {
	c.Damage = FlipBit
	if r.IntN(3) == 0 {
		c.Damage = FlipSnapshotBit
	}
}

// always returns the draw of a kind that has only one way to damage files.
func always(d Damage) func(*rand.Rand, *Choice) {
	return func(_ *rand.Rand, c *Choice) { c.Damage = d }
}
