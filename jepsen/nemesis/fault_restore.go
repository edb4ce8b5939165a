package nemesis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/jepsen/internal/wait"
)

const (
	// giveUp is longer than clients wait for an answer, which is 4 s.
	giveUp = 5 * time.Second
	// saveTime is how long a backup may take, from any node.
	saveTime = 30 * time.Second
)

// A backup holds all writes that were acknowledged before it began. Later writes would be lost by the restore. So clients are cut off from
// before the backup until the new cluster runs. Their connections are reset, not held: a client that uses the new cluster must not get an
// answer of the old one.

// restore starts a new cluster from a backup of the old one, whose files are all deleted, and lets clients reach it.
func restore(a *attack) error {
	if err := a.cut(between(a.nodes, []string{Client}, Condition{Reset: true})); err != nil {
		return err
	}
	if !a.sleep(giveUp) {
		return nil // the run was cancelled
	}
	saving, cancel := context.WithTimeout(a.ctx, saveTime)
	defer cancel()
	if err := a.operator.Save(saving); err != nil {
		return fmt.Errorf("failed to save a backup: %w", err)
	}
	if err := kill(a); err != nil {
		return err
	}
	told, err := a.cluster.rebuild(a.lasting, a.Name)
	for err != nil && a.lasting.Err() == nil { // a disk may be full just now
		wait.For(a.lasting, lookEvery)
		told, err = a.cluster.rebuild(a.lasting, a.Name)
	}
	if err != nil {
		return err
	}
	a.note("rebuilt", "%s", told)
	a.struck = time.Now()
	return errors.Join(a.cluster.set(a.lasting, a.Name, a.nodes, func(d *nodeState) { d.down = false }), a.cut(nil))
}

// awaitRestored waits until the nodes that may run are ready.
func awaitRestored(a *attack) error {
	ready := slices.DeleteFunc(slices.Clone(a.cluster.nodes), func(node string) bool {
		return !a.cluster.mayRun(node) || !a.observer.awaitReady(a.lasting, node, restoredNodeWait+readyTry)
	})
	a.note("ready", "%s", strings.Join(ready, ", "))
	a.effect = textIf(a.detail["rebuilt"] != "" && len(ready) > 0, "%s; ready nodes: %s", a.detail["rebuilt"], a.detail["ready"])
	return nil
}
