package cluster

import (
	"context"
	"errors"
	"fmt"
	"reflect"

	"github.com/leasehold/leasehold/cluster/internal/placement"
	"github.com/leasehold/leasehold/cluster/internal/raftstore"
)

// settle decides which addresses this run of the node uses (see package placement), and stores the result.
func (a *addresses) settle(ctx context.Context, hasData bool) error {
	n := a.node.Load()
	start := placement.Start{ID: n.config.ID, Advertise: n.config.Advertise, HasData: hasData, Given: a.given, Stored: a.kept}
	if err := loadJSON(n.stores.Stable, raftstore.KeyPlacement, &start.Last); err != nil {
		return err
	}
	var original string
	if start.NeedsProbe() { // a node that has really moved waits if its former address is silent or still leads to its own port
		n.logger.Info("the node has a new address: checking whether it still runs at the former one", "former", start.Former())
		_, original = n.prober.locate(ctx, n.config.ID, n.config.Incarnation, []string{start.Former()}, n.newQuery(toProbe))
		if err := ctx.Err(); err != nil { // an interrupted probe proves nothing
			return err
		}
	}
	decision, err := start.Decide(original != "")
	if err != nil {
		return err
	}
	a.placement = decision.Record
	if decision.Forgot {
		n.logger.Info("the node has a new address and no longer uses the members' former addresses", "former", start.Former())
	}
	if err := a.isolation(); err != nil {
		n.logger.Warn("not connecting to the original cluster", "reason", err)
	}
	// In this order, a start after a crash comes to the same result.
	if err := a.keep(n.stores.Stable, decision.Stored); err != nil || reflect.DeepEqual(decision.Record, start.Last) {
		return err
	}
	return n.stores.Stable.Set([]byte(raftstore.KeyPlacement), encodeJSON(decision.Record))
}

// isolation returns an error if this node is known to be a copy.
func (a *addresses) isolation() error {
	if a.placement.State() != placement.Copy {
		return nil
	}
	return fmt.Errorf("the data directory is a copy of a node that was running at %s, so this node connects only to new addresses in --initial-cluster", a.placement.Original)
}

// stranded returns an error if this node has forgotten the former addresses, and has found no member at the new ones.
func (a *addresses) stranded() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.placement.State() == placement.Settled || len(a.shown) > 0 {
		return nil
	}
	return errors.New("no member responds, and this node has a new address, so it ignores the members' former ones: --initial-cluster must list their current addresses")
}
