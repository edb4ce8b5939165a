package jepsen

import (
	"context"
	"time"

	"github.com/leasehold/leasehold/jepsen/history"
	"github.com/leasehold/leasehold/jepsen/internal/wait"
)

const (
	// listEvery is the pause between two requests for the identity Leases.
	listEvery = 500 * time.Millisecond
	// renewWithin is how long after healing each node has to renew its own Lease. It is twice what a node needs that was cut off, which
	// tries every 7 s and renews every 10 s.
	renewWithin = 35 * time.Second
)

// identityLeases lists the identity Leases, by which nodes publish themselves. The checkers compare the first list with the last.
type identityLeases struct {
	cluster  *cluster
	recorder *history.Recorder
	healed   *history.Census // nil before the first
}

// begin records the first list, once all faults are healed. If no node returns one in time, nothing is recorded, and the run is Invalid.
func (c *identityLeases) begin(ctx context.Context) {
	for began := time.Now(); c.healed == nil && ctx.Err() == nil && time.Since(began) < renewWithin; {
		if c.healed = c.ask(ctx, nil); c.healed == nil {
			wait.For(ctx, listEvery)
		}
	}
	c.record(c.healed)
}

// end waits until each node that is not left out has renewed its Lease, or until that takes too long, and records the last list.
func (c *identityLeases) end(ctx context.Context, leftOut map[string]string) {
	if c.healed == nil {
		return
	}
	living := len(c.cluster.nodes) - len(leftOut)
	for began := time.Now(); ctx.Err() == nil; wait.For(ctx, listEvery) {
		late := time.Since(began) > renewWithin
		list := c.ask(ctx, leftOut)
		if list == nil && !late {
			continue
		}
		if list == nil || late || c.renewed(list) >= living {
			c.record(list)
			return
		}
	}
}

func (c *identityLeases) renewed(list *history.Census) (n int) {
	for _, lease := range list.Leases {
		if lease.Revision > c.healed.Revision {
			n++
		}
	}
	return n
}

func (c *identityLeases) record(list *history.Census) {
	if list != nil {
		c.recorder.Record(history.Event{Process: "census", Type: history.Count, Census: list})
	}
}

// ask returns the list of the first node that answers, or nil.
func (c *identityLeases) ask(ctx context.Context, leftOut map[string]string) *history.Census {
	for _, node := range c.cluster.nodes {
		if leftOut[node] != "" {
			continue
		}
		if list, err := c.cluster.listIdentities(ctx, node); err == nil {
			return &list
		}
	}
	return nil
}
