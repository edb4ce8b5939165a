package cluster

import (
	"slices"
	"strings"

	"github.com/hashicorp/raft"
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
