package cluster

import (
	"context"
	"errors"
	"fmt"
	"reflect"

	"github.com/leasehold/leasehold/cluster/internal/placement"
	"github.com/leasehold/leasehold/cluster/internal/raftstore"
)

// decidePlacement decides which member addresses the node uses, depending on whether it was moved or copied (see package placement). It
// stores the result.
func (a *addresses) decidePlacement(ctx context.Context, hasData bool) error {
	n := a.node.Load()
	start := placement.Start{ID: n.config.ID, Advertise: n.config.Advertise, HasData: hasData, Given: a.initial, Stored: a.stored}
	if err := loadJSON(n.stores.Stable, raftstore.KeyPlacement, &start.Last); err != nil {
		return err
	}
	var original string
	if start.NeedsProbe() { // this also delays a node that has merely moved, if its former address drops packets or still leads to it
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
	if err := a.checkNotCopy(); err != nil {
		n.logger.Warn("not connecting to the original cluster", "reason", err)
	}
	// Store the addresses before the record, so that a restart after a crash in between reaches the same decision.
	if err := a.store(n.stores.Stable, decision.Stored); err != nil || reflect.DeepEqual(decision.Record, start.Last) {
		return err
	}
	return n.stores.Stable.Set([]byte(raftstore.KeyPlacement), encodeJSON(decision.Record))
}

// checkNotCopy returns an error if this node's data directory is known to be a copy of another running node's.
func (a *addresses) checkNotCopy() error {
	if a.placement.State() != placement.Copy {
		return nil
	}
	return fmt.Errorf("the data directory is a copy of a node that was running at %s, so this node connects only to new addresses in --initial-cluster", a.placement.Original)
}

// checkMembersFound returns an error if this node has moved and dropped the members' former addresses, and has not reached any member since.
func (a *addresses) checkMembersFound() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.placement.State() == placement.Settled || len(a.advertised) > 0 {
		return nil
	}
	return errors.New("no member responds. This node's address has changed, so it ignores the members' former addresses: --initial-cluster must list their current addresses")
}
