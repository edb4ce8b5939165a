package cluster

import (
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/internal/datadir"
)

// Raft tells members apart by ID, but a replacement may take the ID of a removed member. A vote belongs to one data directory, so a
// member's address in Raft's configuration is ID/INCARNATION. The machine's records would not do: Raft acts on a configuration as soon
// as it is in the log. Versions up to v0.3.0 write the ID alone, and ignore the address.

// raftAddress returns the address of a member in Raft's configuration.
func raftAddress(id, incarnation string) raft.ServerAddress {
	if incarnation == "" {
		return raft.ServerAddress(id)
	}
	return raft.ServerAddress(id + "/" + incarnation)
}

// configuredAs returns the incarnation that Raft's newest configuration names for a member, "" if it names none. started is false
// until this node can read that configuration.
func (n *Node) configuredAs(id string) (incarnation string, started bool) {
	if n == nil || n.core() == nil {
		return "", false
	}
	servers := n.servers()
	if i := slices.IndexFunc(servers, func(s raft.Server) bool { return string(s.ID) == id }); i >= 0 {
		if incarnation, named := strings.CutPrefix(string(servers[i].Address), id+"/"); named {
			return incarnation, true
		}
	}
	return "", true
}

// incarnationOf returns the incarnation of a member in Raft's newest configuration, "" if it is not known. Before its admission a node
// knows none: it has only early configurations.
func (n *Node) incarnationOf(id string) string {
	if n.admission.Load() != 0 {
		return ""
	}
	if incarnation, _ := n.configuredAs(id); incarnation != "" || !n.configured(id) {
		return incarnation
	}
	// A version up to v0.3.0 wrote the configuration.
	for _, known := range []datadir.Members{n.roster(), n.rosterBefore, n.forming.known()} {
		if known[n.config.ID] == n.config.Incarnation {
			return known[id]
		}
	}
	return ""
}

// ledVoters returns the voters as ID/INCARNATION, or nil while this node knows no leader.
func (n *Node) ledVoters() []string {
	if n.leaderless() {
		return nil
	}
	return n.voterNames()
}

func (n *Node) voterNames() (names []string) {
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
