package nemesis

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// harm damages the files of a node that the fault has down, after copying the old ones. It refuses to damage more nodes than the cluster
// can lose.
func (w *wantedState) harm(node, fault string, d Damage, seed uint64) (string, error) {
	defer w.lock(node)()
	if w.states[node].up {
		return "", fmt.Errorf("cannot corrupt the files of %s while it is running", node)
	}
	if err := w.target.Keep(node); err != nil {
		return "", err
	}
	if err := w.markDamaged(node, fault); err != nil {
		return "", err
	}
	return w.target.Damage(node, d, seed)
}

// markDamaged records that a fault damages a node, or returns an error if the cluster cannot lose that node too. Damage that is never
// undone counts for the rest of the run.
func (w *wantedState) markDamaged(node, fault string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	nodes := append(slices.Collect(maps.Values(w.damaged)), node)
	slices.Sort(nodes)
	if nodes = slices.Compact(nodes); len(nodes) > minority(len(w.nodes)) {
		return fmt.Errorf("cannot destroy the data of %s: the cluster tolerates the loss of at most %d nodes", strings.Join(nodes, ", "), minority(len(w.nodes)))
	}
	w.damaged[fault] = node
	return nil
}

// markRepaired records that the damage of a fault is undone.
func (w *wantedState) markRepaired(fault string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.damaged, fault)
}

// restore gives a node that the fault has down its old files back.
func (w *wantedState) restore(node, fault string) error {
	defer w.lock(node)()
	if w.states[node].up {
		return fmt.Errorf("cannot restore the files of %s while it is running", node)
	}
	if err := w.target.Restore(node); err != nil {
		return err
	}
	w.markRepaired(fault)
	return nil
}

// harmed reports whether a node still has files that the fault damaged.
func (w *wantedState) harmed(fault string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.damaged[fault] != ""
}

// claim is a fault's exclusive right to damage a node's files, so that no fault copies files that another has damaged. If a claimed node
// ends by itself, that is not reported to Notice.
type claim struct {
	fault string
	again bool // restart the node whenever it ends
}

// claim claims all of the nodes, or none if one is claimed already or left out.
func (w *wantedState) claim(c claim, nodes ...string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, node := range nodes {
		if _, taken := w.claims[node]; taken || w.leftOut[node] != "" {
			return fmt.Errorf("another fault is already changing the files of %s, or has stopped that node permanently", node)
		}
	}
	for _, node := range nodes {
		w.claims[node] = c
	}
	return nil
}

func (w *wantedState) unclaim(fault string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.claims, func(_ string, c claim) bool { return c.fault == fault })
}

func (w *wantedState) claimed(node string) (claim, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	c, ok := w.claims[node]
	return c, ok
}

// leaveOut keeps a node down for the rest of the run, in the name of a fault that is never released.
func (w *wantedState) leaveOut(ctx context.Context, node, reason string) error {
	w.mu.Lock()
	w.leftOut[node] = reason
	w.mu.Unlock()
	return w.set(ctx, "left out", []string{node}, func(d *nodeState) { d.down = true })
}

// leftOutNodes returns the nodes that are kept down, with the reasons.
func (w *wantedState) leftOutNodes() map[string]string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return maps.Clone(w.leftOut)
}

// rebuild gives all nodes, which the fault has down, the files of the new cluster. Earlier damage is gone with the old files.
func (w *wantedState) rebuild(ctx context.Context, fault string) (told string, err error) {
	defer w.lock(w.nodes...)()
	for _, node := range w.nodes {
		if w.states[node].up {
			return "", fmt.Errorf("fault %s cannot restore the cluster from a backup while %s is running", fault, node)
		}
	}
	if told, err = w.target.(Operator).Rebuild(ctx); err != nil {
		return "", err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	clear(w.damaged)
	return told, nil
}
