package cluster

import (
	"context"
	"maps"
	"slices"
	"time"
)

// watchFormerHosts reports other clusters that serve where a recovered cluster's predecessor ran, until ctx ends. Their nodes stop only
// if they reach this cluster at an address that they know. It changes the behavior of no node, so it also believes revoked ones.
func (p *prober) watchFormerHosts(ctx context.Context) {
	n := p.node
	lasts := 2 * TimingOf(n.config.ElectionTimeout).WatchFor // outlasts an election or a lost probe
	seen := make(map[string]time.Time)
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(2 * announceEvery):
		}
		o, own := originOf(n.State()), n.peers.generation()
		members := slices.Collect(maps.Values(n.addresses.known()))
		former := slices.DeleteFunc(nonEmpty(append(o.Others, o.First, o.Place)...), func(at string) bool { return slices.Contains(members, at) })
		state := n.growth(o, len(n.servers()), members)
		if state == settled || state == drill || own.Cluster == "" || n.peers.Replaced() != nil {
			former = nil
		}
		question := n.newQuery(toProbe)
		question.Led = false // see noteProbe
		for address, found := range p.askAll(ctx, former, question) {
			if found.untrusted != nil {
				found = *found.untrusted
			}
			suspended := state == regrowing && found.Suspends && own.Claims(found.generation(), o.standing(members...))
			switch {
			case found.Cluster == own.Cluster || found.ReplacedBy != "" || suspended:
				delete(seen, address)
			case found.led() && found.Cluster != "" && !slices.Contains(found.Replaces, own.Cluster): // not a drill of this cluster
				if _, known := seen[address]; !known {
					n.logger.Error("another cluster serves at a former member's address, so a Lease can have two holders: stop that node",
						"address", address, "id", found.ID, "cluster", found.Cluster)
				}
				seen[address] = time.Now()
			}
		}
		maps.DeleteFunc(seen, func(_ string, at time.Time) bool { return time.Since(at) >= lasts })
		p.mu.Lock()
		p.former = slices.Sorted(maps.Keys(seen))
		p.mu.Unlock()
	}
}

// formerServing returns Status.FormerServing.
func (p *prober) formerServing() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.former)
}
