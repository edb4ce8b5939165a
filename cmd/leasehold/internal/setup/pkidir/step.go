package pkidir

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/cluster"
)

// step is the change of the members in one round of a delivery. It follows from cluster.yaml and the leader's list alone, so a delivery
// that is repeated continues where the cluster is.
//
// Invariant: a node that responds leaves only after all new nodes have joined, unless one of them needs its host. For example, replacing
// n3 by n4 takes the steps "add n4" and "remove n3" while n3 responds, and otherwise the single step "remove n3, add n4".
type step struct {
	remove string   // ID of a retired node, or ""
	add    []string // IDs of the nodes to start, after the removal
	founds bool     // the added nodes form a new cluster
	held   error    // why a removal must wait
}

func (s step) changes() bool { return s.remove != "" || len(s.add) > 0 }

// difference is what separates the members from cluster.yaml.
type difference struct {
	members members
	leaving []Node   // retired, but still members; those that do not respond first, and the leader last
	joining []Node   // added by init --join, and not settled
	missing []Node   // founders that are not members, as after a recovery
	unknown []string // members that cluster.yaml lacks
}

// compare returns an empty difference if the members are not known.
func (s *Cluster) compare(list members) difference {
	d := difference{members: list}
	if list == nil {
		return d
	}
	for _, node := range s.retired {
		if list.find(node.ID) != nil {
			d.leaving = append(d.leaving, node)
		}
	}
	rank := func(node Node) int {
		switch {
		case !list.responds(node.ID):
			return 0
		case list.find(node.ID).Role != "leader":
			return 1
		}
		return 2
	}
	slices.SortStableFunc(d.leaving, func(a, b Node) int { return rank(a) - rank(b) })
	for _, node := range s.Nodes {
		switch {
		case list.settled(node.ID):
		case node.Joined:
			d.joining = append(d.joining, node)
		default:
			d.missing = append(d.missing, node)
		}
	}
	for _, member := range list {
		if !s.knows(member.ID) && list.has(member.ID) {
			d.unknown = append(d.unknown, member.ID)
		}
	}
	return d
}

// String describes the changes that a delivery makes, "" if there are none.
func (d difference) String() string {
	var parts []string
	for _, node := range d.joining {
		parts = append(parts, fmt.Sprintf("add %s (%s)", node.ID, node.API))
	}
	for _, node := range d.leaving {
		parts = append(parts, fmt.Sprintf("remove %s (%s)", node.ID, node.API))
	}
	return strings.Join(parts, ", ")
}

// nextStep returns the next safe step. tried has the nodes that this delivery has already tried to add or remove. mayStrand returns an
// error if a client's file would have none of the nodes.
func (s *Cluster) nextStep(d difference, tried map[string]bool, mayStrand func(remaining []Node) error) (next step) {
	if len(d.unknown) > 0 { // the directory is outdated
		return next
	}
	leaving := slices.DeleteFunc(slices.Clone(d.leaving), func(node Node) bool { return tried[node.ID] })
	staying := slices.DeleteFunc(slices.Clone(s.Nodes), func(node Node) bool { return slices.Contains(d.missing, node) })
	if len(leaving) > 0 && !d.members.responds(leaving[0].ID) { // it only raises the quorum
		next.held = mayStrand(slices.Concat(staying, leaving[1:]))
		if next.held == nil {
			next.remove = leaving[0].ID
		}
	}
	next.add = s.startable(d, tried, next.remove)
	if next.changes() || next.held != nil || len(leaving) == 0 {
		return next
	}

	former := leaving[0]
	for _, node := range d.joining {
		occupant, waits := s.occupant(node, leaving)
		if !waits {
			return step{held: fmt.Errorf("%s was not removed, because %s has not joined the cluster", former.ID, node.ID)}
		}
		former = occupant
	}
	if !slices.ContainsFunc(d.members, func(m cluster.MemberStatus) bool { return m.ID != former.ID && d.members.votes(m.ID) }) {
		return step{held: fmt.Errorf("%s was not removed, because it is the only voter; first add a node on another host", former.ID)}
	}
	if err := mayStrand(staying); err != nil {
		return step{held: err}
	}
	return step{remove: former.ID, add: s.startable(d, tried, former.ID)}
}

// startable returns the joining nodes that are not running, and whose hosts are free once a node is removed.
func (s *Cluster) startable(d difference, tried map[string]bool, removed string) (ids []string) {
	leaving := without(d.leaving, removed)
	for _, node := range d.joining {
		if _, waits := s.occupant(node, leaving); !waits && !tried[node.ID] && !d.members.responds(node.ID) {
			ids = append(ids, node.ID)
		}
	}
	return ids
}

// occupant returns the last of the other nodes that cannot run beside a node.
func (s *Cluster) occupant(node Node, others []Node) (occupant Node, found bool) {
	for _, other := range slices.Backward(others) {
		sharesPort := node.uses(other.API.port) || other.uses(node.API.port)
		if node.API.sameHost(other.API) && (!s.NoPackage || sharesPort) {
			return other, true
		}
	}
	return Node{}, false
}

// after returns the cluster for the bundles of a step. A retired node stays in it, unrevoked, for as long as it is a member, and a new
// node enters once its host is free.
func (s *Cluster) after(next step, d difference) *Cluster {
	stage, leaving := *s, without(d.leaving, next.remove)
	stage.Nodes, stage.retired = nil, nil
	for _, node := range s.Nodes {
		node.Joined = node.Joined && !next.founds
		if _, waits := s.occupant(node, leaving); !waits || d.members.has(node.ID) {
			stage.Nodes = append(stage.Nodes, node)
		} else {
			stage.waiting = append(stage.waiting, node)
		}
	}
	for _, node := range s.retired {
		if slices.Contains(leaving, node) {
			node.Retired = false
			stage.Nodes = append(stage.Nodes, node)
		} else {
			stage.retired = append(stage.retired, node)
		}
	}
	return &stage
}

func without(nodes []Node, id string) []Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(node Node) bool { return node.ID == id })
}

func idsOf(nodes []Node) (ids []string) {
	for _, node := range nodes {
		ids = append(ids, node.ID)
	}
	return ids
}
