package status

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/internal/admin"
)

// healthyPrefix begins the verdict on a cluster whose members are all ready.
const healthyPrefix = "healthy: "

const updateKubeconfig = "update the kubeconfig with `leasehold kubeconfig --user NAME --force`"

// initID matches the IDs that init gives to nodes. The context of n4 is node-4.
var initID = regexp.MustCompile(`^n\d+$`)

// verdict returns one line that says whether the cluster serves, what is wrong and what to do about it. good is true if clients are
// served and no two nodes are known to hold different states or logs, or to belong to different clusters.
func verdict(nodes []admin.Node) (sentence string, good bool) {
	known := answered(nodes)
	if len(known) == 0 {
		for _, n := range nodes {
			if at := n.ClientCertificateExpires; n.Barred == admin.ErrRefused && !at.IsZero() && at.Before(time.Now()) {
				return "REJECTED: the client certificate of this kubeconfig has expired", false
			}
		}
		for _, barred := range []struct {
			by   error
			says string
		}{
			{admin.ErrRefused, "REJECTED: the nodes reject this user; check that the kubeconfig is for this cluster, that its credentials have not expired or been revoked, and that its user has the role leasehold:operator"},
			{admin.ErrUntrusted, "NOT TRUSTED: the kubeconfig does not trust the nodes' certificates; see below"},
			{admin.ErrForeign, "NOT LEASEHOLD: a different kind of server responds; select the Leasehold cluster with --kubeconfig or --context"},
		} {
			if slices.ContainsFunc(nodes, func(n admin.Node) bool { return n.Barred == barred.by }) {
				return barred.says, false
			}
		}
		if slices.ContainsFunc(nodes, func(n admin.Node) bool { return n.Waits }) {
			return "NOT SERVING: the nodes are running but not ready; see below", false
		}
		return "NO RESPONSE from any node: check that the nodes are running and reachable from this host", false
	}
	if sentence, _ := split(nodes); sentence != "" {
		return sentence, false
	}
	s := surveyed(nodes, known)
	leads := fmt.Sprintf("%s leads in term %d", s.leader, s.term)
	limits := ""
	if len(s.barred) > 0 {
		limits = fmt.Sprintf("; the state of %s is unknown, see below", strings.Join(s.barred, ", "))
	}
	if more := s.unasked - len(s.barred); more > 0 {
		limits += fmt.Sprintf("; the kubeconfig has no context for %d of the %d members: `leasehold cluster members` lists all members", more, s.members)
	} else if len(s.silent) > 0 && len(s.unlisted) > 0 {
		limits += fmt.Sprintf("; the kubeconfig has no context for these members: %s. If you replaced a node, %s", strings.Join(s.unlisted, ", "), updateKubeconfig)
	}
	prepared := slices.IndexFunc(known, func(n admin.Node) bool { return n.Prepared })
	switch {
	case prepared >= 0 && s.ready == 0:
		return fmt.Sprintf("NOT SERVING: %s has not started its recovered or restored cluster yet, which takes at least %s; see below",
			known[prepared].ID, cluster.FormerHoldersWait), false
	case s.leader == "" && s.members == 0:
		awaited := "see below"
		if len(s.silent) > 0 {
			awaited = "start " + strings.Join(s.silent, ", ")
		}
		return "NOT SERVING: the cluster has not formed yet. It will form once all its members are running; " + awaited, false
	case s.leader == "" && len(s.missing) == 0:
		return "NOT SERVING: no leader is known, although the queried nodes are ready; an election may be in progress, so try again" + limits, false
	case s.leader == "" || s.ready == 0:
		away := s.missing
		if len(s.silent) > 0 { // the others only wait for these
			away = s.silent
		} else {
			limits += "; nodes that have just started need a few seconds"
		}
		return fmt.Sprintf("NOT SERVING: %d of %d nodes are ready and %d are needed; bring back %s: check their logs and /readyz for the cause%s",
			s.ready, max(s.members, s.ready), s.needed, strings.Join(away, ", "), limits), false
	case differing(known) != "":
		return differing(known), false
	case len(s.missing) > 0 && s.allMembersReady() && !slices.ContainsFunc(known, hasStaleState):
		ready := fmt.Sprintf(healthyPrefix+"all %d members are ready", s.members)
		if s.members == 1 { // as after a recovery
			ready = "SERVING: the only member is ready"
		}
		return fmt.Sprintf("%s, %s%s; the kubeconfig also lists nodes that are not members: %s", ready, leads, s.scarcity(), strings.Join(s.missing, ", ")), true
	case len(s.silent) > 0 && s.readyMembers+len(s.responding) == s.members && !anyUnready(known):
		return fmt.Sprintf("SERVING, %s, and all %d members respond to it, so %s; no response from %s%s",
			leads, s.members, spare(s.liveVoters()-s.needed), strings.Join(s.silent, ", "), limits), true
	case len(s.missing)+len(s.down) > 0:
		return fmt.Sprintf("SERVING, %s, but some nodes are not ready: %s; %d of %d voters are needed, so %s%s",
			leads, strings.Join(slices.Concat(s.missing, s.down), ", "), s.needed, s.voters, spare(s.liveVoters()-s.needed), limits), true
	case s.unheard > 0:
		return fmt.Sprintf("SERVING, %s, and the queried nodes are ready%s", leads, limits), true
	}
	ready := fmt.Sprintf("all %d nodes are ready", s.ready)
	if s.ready == 1 {
		ready = "the only node is ready"
	}
	return fmt.Sprintf(healthyPrefix+"%s, %s%s%s", ready, leads, s.scarcity(), limits), true
}

// answered returns the nodes that reported their status.
func answered(nodes []admin.Node) []admin.Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n admin.Node) bool { return n.Error != "" })
}

// survey is the state of the cluster according to all nodes that were asked.
type survey struct {
	leader string // "" if none is known
	term   uint64

	ready           int
	missing, silent []string // nodes that are not ready, and those of them that did not answer
	unlisted        []string // members that init has named, and for which the kubeconfig has no context
	barred          []string // nodes that answer, but not to this kubeconfig; whether they are ready is not known

	responding []string // members without a status that respond to the leader
	down       []string // members that do not respond to the leader, and that no context is known to name

	readyMembers     int
	reported         bool // the leader has reported on the members without a status
	respondingVoters int

	members, voters, readyVoters int
	needed                       int // voters, for a majority
	unheard                      int // members that reported no status
	unasked                      int // those of them that the kubeconfig does not name; below 0 if it names others than members
}

func surveyed(nodes, known []admin.Node) survey {
	asked := queried(nodes)
	s := survey{reported: len(asked) < len(nodes)}
	informed := known[0] // its list of members counts, and its leader if no leader was asked
	for _, n := range known {
		if n.Role == "leader" && n.Term >= s.term {
			s.leader, s.term = n.ID, n.Term
		}
		if betterInformed(n, informed) {
			informed = n
		}
	}
	if s.leader == "" {
		s.leader, s.term = informed.Leader, informed.Term
	}
	for i, n := range asked {
		switch {
		case n.Barred != nil:
			s.barred = append(s.barred, place(n))
		case n.Error != "":
			s.missing, s.silent = append(s.missing, place(n)), append(s.silent, place(n))
		case !n.Ready:
			s.missing = append(s.missing, n.ID)
		case !hasID(answered(asked[:i]), n.ID): // after a replacement on the same host, two contexts lead to one node
			s.ready++
		}
	}
	s.members = len(informed.Members)
	for _, member := range informed.Members {
		i := slices.IndexFunc(known, func(n admin.Node) bool { return n.ID == member.ID })
		ready, responds := i >= 0 && known[i].Ready, hasReport(nodes, member.ID, errResponds)
		switch {
		case ready:
			s.readyMembers++
		case responds:
			s.responding = append(s.responding, member.ID)
		case hasReport(nodes, member.ID, errSilent) && !hasID(asked, member.ID):
			s.down = append(s.down, member.ID)
		}
		if i < 0 {
			s.unheard++
			if initID.MatchString(member.ID) && !slices.ContainsFunc(asked, func(n admin.Node) bool {
				return n.ID == member.ID || n.ID == "node-"+member.ID[1:] || !strings.HasPrefix(n.ID, "node-") && n.Error != ""
			}) {
				s.unlisted = append(s.unlisted, member.ID)
			}
		}
		if member.Voter {
			s.voters++
			if ready {
				s.readyVoters++
			} else if responds {
				s.respondingVoters++
			}
		}
	}
	if s.voters == 0 { // none belongs to a cluster yet
		s.voters = len(asked)
	}
	s.needed = s.voters/2 + 1
	// A node that does not answer may have the name of its context: only their number tells whether all members were asked.
	s.unasked = s.unheard - len(s.silent)
	return s
}

func (s survey) allMembersReady() bool { return s.members > 0 && s.readyMembers == s.members }

// liveVoters counts the voters that are ready or respond to the leader. Without the leader's report, it assumes that a
// member without a context is up.
func (s survey) liveVoters() int {
	if s.reported {
		return s.readyVoters + s.respondingVoters
	}
	return s.readyVoters + max(s.unasked, 0)
}

// hasStaleState reports whether a node is unready although it has been a member, like an old host after a recovery.
func hasStaleState(n admin.Node) bool { return !n.Ready && len(n.Members) > 0 }

func anyUnready(nodes []admin.Node) bool {
	return slices.ContainsFunc(nodes, func(n admin.Node) bool { return !n.Ready })
}

// betterInformed reports whether a has a more recent view of the cluster than b. After a restart, the commit index can be 0.
func betterInformed(a, b admin.Node) bool {
	if a.Ready != b.Ready {
		return a.Ready
	}
	return cmp.Or(cmp.Compare(a.CommitIndex, b.CommitIndex), compareLogs(a, b)) > 0
}

// place names a node that does not answer, with its address: if only the name of its context is known, that may resemble the ID of
// another node.
func place(n admin.Node) string {
	if n.URL == "" {
		return n.ID
	}
	return fmt.Sprintf("%s (%s)", n.ID, strings.TrimPrefix(n.URL, "https://"))
}

// scarcity warns of a cluster that is whole and yet cannot lose a node, as while a dead one is being replaced.
func (s survey) scarcity() string {
	switch s.voters {
	case 1:
		return ", but a single voter cannot tolerate a failure: add voters until there are three"
	case 2:
		return ", but 2 voters cannot tolerate a failure: add another node"
	}
	return ""
}

// spare says what the loss of further nodes would do.
func spare(more int) string {
	if more <= 0 {
		return "one more failure would stop the cluster"
	}
	return fmt.Sprintf("the cluster can tolerate the loss of %d more of its voters", more)
}

// differing names two nodes whose states differ at the same log index, or returns "" if it finds none.
func differing(nodes []admin.Node) string {
	at := make(map[uint64]admin.Node)
	for _, n := range nodes {
		other, seen := at[n.HashIndex]
		if !seen {
			at[n.HashIndex] = n
		} else if n.HashIndex > 0 && other.Hash != n.Hash {
			return fmt.Sprintf("REPLICAS DIFFER: %s and %s have different data at index %d of the Raft log; remove the node that differs from the majority, and check its memory and disks", other.ID, n.ID, n.HashIndex)
		}
	}
	return ""
}
