package admin

import (
	"net"
	"net/url"
	"slices"
	"strconv"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
)

// identify gives each node that reported no status the ID of the member that it must be. The cluster knows peer addresses and the
// kubeconfig has URLs, so it goes by how the two relate for the nodes that answered. In doubt a node keeps the name of its context: an
// operator may remove the member that is named.
func identify(nodes []Node, contexts []kubeconfig.Context) {
	var informed Node
	var silent []int
	for i, n := range nodes {
		if n.Error != "" {
			silent = append(silent, i)
		} else if n.CommitIndex >= informed.CommitIndex {
			informed = n
		}
	}
	var unheard []cluster.Member
	sameHost, hosts, shifts := true, map[string]bool{}, map[int]int{}
	for _, m := range informed.Members {
		i := slices.IndexFunc(nodes, func(n Node) bool { return n.Error == "" && n.ID == m.ID })
		if i < 0 {
			unheard = append(unheard, m)
			continue
		}
		host, same, shift := relate(contexts[i], m)
		sameHost, hosts[host] = sameHost && same, true
		shifts[shift]++
	}
	fits := func(i int, m cluster.Member) bool {
		host, same, shift := relate(contexts[i], m)
		if !sameHost { // the peers have a network of their own
			return same || len(silent) == 1 && len(nodes) == len(informed.Members)
		}
		// On one host only the ports differ. If they follow no pattern, any may be the one.
		return same && (!hosts[host] || len(shifts) > 1 || shifts[shift] > 0)
	}
	for _, i := range silent {
		members := slices.DeleteFunc(slices.Clone(unheard), func(m cluster.Member) bool { return !fits(i, m) })
		if len(members) == 1 && !slices.ContainsFunc(silent, func(j int) bool { return j != i && fits(j, members[0]) }) {
			nodes[i].ID = members[0].ID
		}
	}
}

// relate returns the host of a context, whether a member's peer port is on that host, and by how much the ports differ.
func relate(at kubeconfig.Context, m cluster.Member) (host string, same bool, shift int) {
	u, err := url.Parse(at.URL)
	if err != nil {
		return "", false, 0
	}
	peerHost, peerPort, _ := net.SplitHostPort(m.Address)
	from, _ := strconv.Atoi(u.Port())
	to, _ := strconv.Atoi(peerPort)
	return u.Hostname(), u.Hostname() == peerHost, to - from
}
