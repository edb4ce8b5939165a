package cluster

import (
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/internal/datadir"
)

// An incarnation is the random ID of a data directory. A new node may reuse the node ID of a removed member, but must not inherit that member's vote.
// So Raft's configuration identifies each member by both IDs: its Raft address has the form ID/INCARNATION. Recording the incarnation only in the
// state machine would be too late, because Raft acts on a configuration before it is applied.
//
// In the data of v0.3.0 and earlier, the Raft address is only the node ID.

func raftAddress(id, dataDirID string) raft.ServerAddress {
	if dataDirID == "" {
		return raft.ServerAddress(id)
	}
	return raft.ServerAddress(id + "/" + dataDirID)
}

// dataDirIDInRaftConfig returns the ID of a member's data directory according to Raft's latest configuration, or "". started is false until Raft runs.
func (n *Node) dataDirIDInRaftConfig(id string) (dataDirID string, started bool) {
	if n == nil || n.raft() == nil {
		return "", false
	}
	servers := n.servers()
	if i := slices.IndexFunc(servers, func(s raft.Server) bool { return string(s.ID) == id }); i >= 0 {
		if dataDirID, found := strings.CutPrefix(string(servers[i].Address), id+"/"); found {
			return dataDirID, true
		}
	}
	return "", true
}

// dataDirIDOf returns the ID of a member's data directory, or "" if it is unknown. It always returns "" while this node is catching up
// after a join, because its Raft configuration may be outdated until then.
func (n *Node) dataDirIDOf(id string) string {
	if n.joinIndex.Load() != 0 {
		return ""
	}
	if dataDirID, _ := n.dataDirIDInRaftConfig(id); dataDirID != "" || !n.inConfiguration(id) {
		return dataDirID
	}
	// v0.3.0 and earlier did not write incarnations to Raft's configuration, so look in the other member lists. Use a list only if it has this node's
	// own incarnation, which shows that it describes this node's cluster.
	for _, known := range []datadir.Members{n.memberDataDirIDs(), n.membersAtStart, n.bootstrapRecord.known()} {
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
		names = append(names, string(raftAddress(id, n.dataDirIDOf(id))))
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
