package sim

import (
	"errors"
	"slices"
	"strings"

	"github.com/hashicorp/raft"
)

// configuration is a change of members that some node has stored. It may never be committed.
type configuration struct {
	index   uint64
	servers []raft.Server
}

// begin names the first members. No node applies an entry with them if the cluster starts from a backup.
func (o *oracle) begin(members []*instance) {
	var servers []raft.Server
	for _, i := range members {
		servers = append(servers, raft.Server{ID: raft.ServerID(i.nodeID), Address: i.server()})
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.proposed = append(o.proposed, configuration{1, servers})
	o.commit(1, servers)
}

// commit records an applied change of members. The caller holds mu.
func (o *oracle) commit(index uint64, servers []raft.Server) {
	slices.SortFunc(servers, func(a, b raft.Server) int { return strings.Compare(string(a.ID), string(b.ID)) })
	o.changes, o.members = append(o.changes, index), servers
	for _, s := range servers {
		if o.added[s.Address] == 0 {
			o.added[s.Address] = index
		}
	}
}

// possible returns the configurations that are or may yet come in force. The caller holds mu.
func (o *oracle) possible() [][]raft.Server {
	all := [][]raft.Server{o.members}
	for _, c := range o.proposed {
		if c.index > max(o.lastApplied, 1) {
			all = append(all, c.servers)
		}
	}
	return all
}

// quorum reports whether some instances are a majority, however the changes of members in progress turn out.
func (o *oracle) quorum(of []*instance) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, servers := range o.possible() {
		margin := 0
		for _, s := range servers {
			switch {
			case s.Suffrage != raft.Voter:
			case slices.ContainsFunc(of, func(i *instance) bool { return i.server() == s.Address }):
				margin++
			default:
				margin--
			}
		}
		if margin <= 0 {
			return false
		}
	}
	return true
}

func (o *oracle) votes(server raft.ServerAddress) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return hasVoter(o.members, server)
}

// removed reports whether the removal of a directory has been applied. A directory whose join was interrupted may join again.
func (o *oracle) removed(server raft.ServerAddress) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.added[server] > 0 && !hasServer(o.members, server)
}

func memberRecord(incarnation string) fact {
	return fact{what: "the member record of", name: incarnation}
}

// recorded reports whether a state machine has ever had a member with this incarnation.
func (o *oracle) recorded(incarnation string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.facts[memberRecord(incarnation)] != nil
}

// superseded reports whether every configuration from an applied index on has another directory under the ID of server.
func (o *oracle) superseded(server raft.ServerAddress, applied uint64) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	id, _, _ := strings.Cut(string(server), "/")
	for _, s := range o.members {
		if since := o.added[s.Address]; string(s.ID) == id && s.Address != server && since <= applied {
			return !slices.ContainsFunc(o.proposed, func(c configuration) bool { return c.index > since && !hasServer(c.servers, s.Address) })
		}
	}
	return false
}

// campaigns checks that a candidate does not act on the vote of a former directory with its ID.
func (o *oracle) campaigns(server raft.ServerAddress) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !slices.ContainsFunc(o.proposed, func(c configuration) bool { return hasVoter(c.servers, server) }) {
		return errors.New("node started an election, but no Raft configuration lists its data directory as a voter")
	}
	return nil
}

func hasServer(servers []raft.Server, address raft.ServerAddress) bool {
	return slices.ContainsFunc(servers, func(s raft.Server) bool { return s.Address == address })
}

func hasVoter(servers []raft.Server, address raft.ServerAddress) bool {
	return slices.ContainsFunc(servers, func(s raft.Server) bool { return s.Address == address && s.Suffrage == raft.Voter })
}
