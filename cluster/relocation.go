package cluster

import (
	"context"
	"errors"
	"fmt"
	"reflect"

	"github.com/leasehold/leasehold/cluster/internal/placement"
	"github.com/leasehold/leasehold/cluster/internal/raftstore"
)

// detectRelocation runs at startup. If the node has a new address, it finds out whether the data directory was moved there, or was copied from a node
// that still runs. It saves the result in the stable store.
//
// A copy must not disturb the original cluster, so it forgets the other members' stored addresses. So does a node that has moved together with other
// members.
func (a *addresses) detectRelocation(ctx context.Context, hasData bool) error {
	n := a.node.Load()
	start := placement.Start{ID: n.config.ID, Advertise: n.config.Advertise, HasData: hasData, Given: a.initial, Stored: a.stored}
	if err := loadJSON(n.stores.Stable, raftstore.KeyPlacement, &start.Last); err != nil {
		return err
	}
	var originalAddress string
	if start.NeedsProbe() { // the probe can delay startup by probeTimeout, if the former address drops packets or leads back to this node
		n.logger.Info("the node has a new address: checking that no other instance of it runs at the former address", "former", start.Former())
		_, originalAddress = n.prober.locate(ctx, n.config.ID, n.config.Incarnation, []string{start.Former()}, n.newQuery(purposeProbe))
		if err := ctx.Err(); err != nil { // a canceled probe does not show that the former address is unused, so decide nothing
			return err
		}
	}
	decision, err := start.Decide(originalAddress != "")
	if err != nil {
		return err
	}
	a.placement = decision.Record
	if decision.Forgot {
		n.logger.Info("this node's address has changed, so it no longer uses the addresses that it had stored for the other members", "former", start.Former())
	}
	if err := a.checkNotCopy(); err != nil {
		n.logger.Warn("not connecting to the original cluster", "reason", err)
	}
	// Write the addresses first and the decision second. After a crash between the two writes, the node makes the same decision again.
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
	return fmt.Errorf("the data directory is a copy of a node that was running at %s. To protect the original cluster, this node connects only to members that have a new address in --initial-cluster", a.placement.Original)
}

// checkMembersFound returns an error if this node has moved and dropped the members' former addresses, and has not reached any member since.
func (a *addresses) checkMembersFound() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.placement.State() == placement.Settled || len(a.advertised) > 0 {
		return nil
	}
	return errors.New("no member responds. This node's address has changed, so it no longer uses the addresses that it had stored for the other members. The flag --initial-cluster must list their current addresses")
}
