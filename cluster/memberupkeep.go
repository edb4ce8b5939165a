package cluster

import (
	"context"
	"maps"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/internal/datadir"
	"github.com/leasehold/leasehold/cluster/tick"
	"github.com/leasehold/leasehold/fsm"
)

// reconcileMembers updates the members while this node is the leader of term. It promotes non-voters that have caught up, records the
// addresses that members advertise, and adds the data directory IDs that versions up to v0.3.0 left out of Raft's configuration.
func (n *Node) reconcileMembers(ctx context.Context, term uint64) {
	period := n.config.ElectionTimeout / 2
	for {
		committed := n.raft().CommitIndex()
		select {
		case <-ctx.Done():
			return
		case <-tick.Next(period):
		}
		if n.machine.Level() < fsm.LevelMembers {
			continue
		}
		select {
		case n.memberChangeLock <- struct{}{}:
		default:
			continue // another membership change is in progress
		}
		attemptCtx, cancel := context.WithTimeout(ctx, n.overridable("memberTimeout", memberTimeout, memberTimeout/10))
		if n.reconfiguration.wait(attemptCtx) == nil {
			n.reconcileMembersOnce(attemptCtx, term, max(committed, n.lastJoinIndex))
		}
		cancel()
		<-n.memberChangeLock
	}
}

// reconcileMembersOnce runs one pass of reconcileMembers. It promotes a non-voter only if that member responds, and its log has reached the index in
// the parameter committed.
func (n *Node) reconcileMembersOnce(ctx context.Context, term, committed uint64) {
	responding := n.responding(term)
	for _, server := range n.servers() {
		id := string(server.ID)
		member, known := n.machine.Member(id)
		address := n.addresses.advertisedBy(id)
		if id == n.config.ID {
			address = n.config.Advertise
		}
		var err error
		switch {
		case !known:
		case server.Suffrage != raft.Voter && !member.Nonvoter && responding[server.ID] && n.transport.Holds(server.ID, term, committed):
			err = n.makeVoter(ctx, id)
		case address != "" && address != member.Address && member.Incarnation != "":
			member.Address = address
			err = n.recordMember(ctx, id, member)
		// Add the missing data directory ID to the member's Raft address. For an existing voter, AddNonvoter changes only the address.
		case server.Address == raftAddress(id, "") && member.Incarnation != "":
			err = n.awaitReconfiguration(ctx, n.raft().AddNonvoter(server.ID, raftAddress(id, member.Incarnation), anyIndex, enqueueTimeout))
		}
		if err != nil && ctx.Err() == nil {
			n.logger.Warn("failed to update a member; retrying", "member", id, "error", err)
		}
		if ctx.Err() != nil { // the last change may still be pending, so do not start another
			return
		}
	}
}

const persistMembersInterval = time.Second

// persistMembers writes the members' node IDs and data directory IDs to the members file whenever they change, until ctx is done.
func (n *Node) persistMembers(ctx context.Context) {
	stored, failing := datadir.ReadMembers(n.config.Dir), false
	for {
		if members := n.memberDataDirIDs(); n.isRecordedMember() && !maps.Equal(stored, members) {
			done := n.watchdog.Watch("write " + datadir.MembersFile + " in " + n.config.Dir)
			err := members.Write(n.config.Dir)
			done()
			if err == nil {
				stored = members
			} else if !failing {
				n.logger.Warn("failed to write the member list to the data directory; retrying", "error", err)
			}
			failing = err != nil
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.Next(n.overridable("rosterEvery", persistMembersInterval, persistMembersInterval/5)):
		}
	}
}
