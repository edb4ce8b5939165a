package cluster

import (
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/internal/datadir"
)

// An incarnation is the random ID of a data directory. A replacement node may reuse a removed member's node ID, but a vote must belong to one data directory.
// So a member's address in Raft's configuration is ID/INCARNATION. Recording the incarnation only in the state machine would not be enough, because Raft acts
// on a configuration before it is applied. v0.3.0 and earlier write only the node ID as the address, and never use the address.

func raftAddress(id, incarnation string) raft.ServerAddress {
	if incarnation == "" {
		return raft.ServerAddress(id)
	}
	return raft.ServerAddress(id + "/" + incarnation)
}

// configuredIncarnation returns the ID of a member's data directory according to Raft's latest configuration, or "". started is false until Raft runs.
func (n *Node) configuredIncarnation(id string) (incarnation string, started bool) {
	if n == nil || n.raft() == nil {
		return "", false
	}
	servers := n.servers()
	if i := slices.IndexFunc(servers, func(s raft.Server) bool { return string(s.ID) == id }); i >= 0 {
		if incarnation, found := strings.CutPrefix(string(servers[i].Address), id+"/"); found {
			return incarnation, true
		}
	}
	return "", true
}

// incarnationOf returns the ID of a member's data directory, or "" if it is unknown. It always returns "" while this node is catching up
// after a join, because its Raft configuration may be outdated until then.
func (n *Node) incarnationOf(id string) string {
	if n.admissionIndex.Load() != 0 {
		return ""
	}
	if incarnation, _ := n.configuredIncarnation(id); incarnation != "" || !n.inConfiguration(id) {
		return incarnation
	}
	// v0.3.0 and earlier left the incarnation out of Raft's configuration. Fall back to the first of these lists that has this node's own incarnation.
	for _, known := range []datadir.Members{n.memberIncarnations(), n.membersAtStart, n.bootstrapRecord.known()} {
		if known[n.config.ID] == n.config.Incarnation {
			return known[id]
		}
	}
	return ""
}

// votersIfLeaderKnown returns the voters' Raft addresses (see raftAddress), or nil while this node knows no leader.
func (n *Node) votersIfLeaderKnown() []string {
	if n.leaderless() {
		return nil
	}
	return n.voterRaftAddresses()
}

func (n *Node) voterRaftAddresses() (names []string) {
	for _, id := range voterIDs(n.servers()) {
		names = append(names, string(raftAddress(id, n.incarnationOf(id))))
	}
	slices.Sort(names)
	return names
}

func voterIDs(servers []raft.Server) (ids []string) {
	for _, server := range servers {
		if server.Suffrage == raft.Voter {
			ids = append(ids, string(server.ID))
		}
	}
	return ids
}
