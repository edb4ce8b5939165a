package cluster

import (
	"context"
	"maps"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/internal/datadir"
	"github.com/leasehold/leasehold/fsm"
)

// keepMembers keeps the members up to date while this node leads term. It promotes non-voters once they have caught up,
// records the addresses that members report, and adds the incarnations that an earlier version left out of Raft's configuration.
func (n *Node) keepMembers(ctx context.Context, term uint64) {
	ticker := time.NewTicker(n.config.ElectionTimeout / 2)
	defer ticker.Stop()
	for {
		committed := n.core().CommitIndex()
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		if n.machine.Level() < fsm.LevelMembers {
			continue
		}
		select {
		case n.changing <- struct{}{}:
		default:
			continue // a change is under way
		}
		attempt, cancel := context.WithTimeout(ctx, n.varied("memberTimeout", memberTimeout, memberTimeout/10))
		if n.reconfiguration.wait(attempt) == nil {
			n.keepMembersOnce(attempt, term, max(committed, n.lastAdmission))
		}
		cancel()
		<-n.changing
	}
}

// keepMembersOnce makes the changes that are due. committed is the commit index of a moment ago: a member that answers and
// holds the log up to there has caught up.
func (n *Node) keepMembersOnce(ctx context.Context, term, committed uint64) {
	responding := n.responding(term)
	for _, server := range n.servers() {
		id := string(server.ID)
		member, known := n.machine.Member(id)
		at := n.addresses.shownBy(id)
		if id == n.config.ID {
			at = n.config.Advertise
		}
		var err error
		switch {
		case !known:
		case server.Suffrage != raft.Voter && !member.Nonvoter && responding[server.ID] && n.transport.Holds(server.ID, term, committed):
			err = n.makeVoter(ctx, id)
		case at != "" && at != member.Address && member.Incarnation != "":
			member.Address = at
			err = n.record(ctx, id, member)
		case server.Address == raftAddress(id, "") && member.Incarnation != "": // AddNonvoter leaves a voter its vote
			err = n.reconfigured(ctx, n.core().AddNonvoter(server.ID, raftAddress(id, member.Incarnation), anyIndex, enqueueTimeout))
		}
		if err != nil && ctx.Err() == nil {
			n.logger.Warn("failed to update a member; retrying", "member", id, "error", err)
		}
		if ctx.Err() != nil { // the last change may not be decided
			return
		}
	}
}

// rosterEvery is the pause between two checks whether the members have changed.
const rosterEvery = time.Second

// keepRoster writes the roster to the data directory whenever the members have changed, until ctx ends.
func (n *Node) keepRoster(ctx context.Context) {
	kept, failing := datadir.ReadMembers(n.config.Dir), false
	for {
		if members := n.roster(); n.formed() && !maps.Equal(kept, members) {
			done := n.watchdog.Watch("write " + datadir.MembersFile + " in " + n.config.Dir)
			err := members.Write(n.config.Dir)
			done()
			if err == nil {
				kept = members
			} else if !failing {
				n.logger.Warn("failed to write the member list to the data directory; retrying", "error", err)
			}
			failing = err != nil
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(n.varied("rosterEvery", rosterEvery, rosterEvery/5)):
		}
	}
}
