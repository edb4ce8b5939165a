package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"

	"github.com/leasehold/leasehold/cluster/internal/raftstore"
)

// A directory that starts at a new address has either moved or been copied, as for a restore drill. A copy must not reach the original
// cluster, whose addresses it has in its stable store and its log, and perhaps in its flags.

// placement is what a node remembers of its last start.
type placement struct {
	Advertise string            `json:"advertise,omitempty"`
	Given     map[string]string `json:"given,omitempty"`     // Config.Initial
	Relocated bool              `json:"relocated,omitempty"` // the addresses in the log may be those of the original cluster
	Original  string            `json:"original,omitempty"`  // where the node was running of which this one is a copy
	Ignored   map[string]string `json:"ignored,omitempty"`   // flags that a copy has inherited
}

// settle compares this start with the last one. A node with a new address forgets all former addresses if its flags move another member
// too, or if it is still running at its former address.
func (n *Node) settle(ctx context.Context, hasData bool) error {
	a, self := n.addresses, n.config.ID
	var last placement
	if err := loadJSON(n.stores.Stable, raftstore.KeyPlacement, &last); err != nil {
		return err
	}
	next, former := last, last.Advertise
	next.Advertise, next.Given = n.config.Advertise, nil
	if len(a.given) > 0 {
		next.Given = a.given
	}
	if former == "" { // an earlier version ran last
		former = a.kept[self]
	}
	kept, inherited, othersMoved := make(map[string]string), make(map[string]string), false
	maps.Copy(kept, a.kept)
	// An earlier version did not store its flags. If they lack this node's new address, they were not rewritten for this start.
	unchanged := last.Advertise == "" && a.given[self] != next.Advertise
	for id, address := range a.given {
		switch {
		case id == self:
		case unchanged || address == last.Given[id] || address == a.kept[id]:
			inherited[id] = address
		default:
			othersMoved = true
			if last.Advertise != "" { // the flag is newer than the stored address
				delete(kept, id)
			}
		}
	}
	if hasData && former != "" && next.Advertise != "" && next.Advertise != former {
		if next.Advertise == last.Original { // it takes the original's place
			next.Original, next.Ignored = "", nil
		} else if last.Original == "" && (!othersMoved || len(inherited) > 0) {
			if _, next.Original = n.prober.locate(ctx, self, n.config.Incarnation, []string{former}, n.newQuery(toProbe)); next.Original != "" {
				next.Ignored = inherited
			}
		}
		if othersMoved || next.Original != "" {
			next.Relocated, kept = true, map[string]string{self: former}
			n.logger.Info("the node has a new address and no longer uses the members' former addresses", "former", former)
		}
	}
	a.placement = next
	if err := a.isolation(); err != nil {
		n.logger.Warn("not connecting to the original cluster", "reason", err)
	}
	// In this order, a start after a crash comes to the same result.
	if err := a.keep(n.stores.Stable, kept); err != nil || reflect.DeepEqual(next, last) {
		return err
	}
	return n.stores.Stable.Set([]byte(raftstore.KeyPlacement), encodeJSON(next))
}

// isolation returns an error if this node is known to be a copy.
func (a *addresses) isolation() error {
	if a.placement.Original == "" {
		return nil
	}
	return fmt.Errorf("the data directory is a copy of a node that was running at %s, so this node connects only to new addresses in --initial-cluster", a.placement.Original)
}

// stranded returns an error if this node has forgotten the former addresses, and has found no member at the new ones.
func (a *addresses) stranded() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.placement.Relocated || len(a.shown) > 0 {
		return nil
	}
	return errors.New("no member responds, and this node has a new address, so it ignores the members' former ones: --initial-cluster must list their current addresses")
}
