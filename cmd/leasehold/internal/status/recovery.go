package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/printable"
)

// recoveryAdvice says what to do if too few voters respond for a quorum, and is empty otherwise. from is the ID of the node to recover
// from, or "" if the logs cannot be compared.
func recoveryAdvice(nodes []admin.Node) (from, advice string) {
	current, replaced := partitionReplaced(answered(nodes))
	survivors := slices.DeleteFunc(current, func(n admin.Node) bool { return n.LastIndex == 0 && n.LogEnd.Index == 0 })
	if len(replaced) > 0 && len(clusterIDs(answered(nodes))) == 1 {
		return "", fmt.Sprintf("A recovery or restore replaced this cluster with a new one. No node of the new cluster responded.\nIf all the new nodes are lost, restore a backup, or repeat the recovery with --force on %s, which has the newest log of the old cluster.\nEither way, you lose any writes that exist only in the new cluster.", slices.MaxFunc(replaced, compareLogs).ID)
	}
	if slices.ContainsFunc(nodes, func(n admin.Node) bool { return n.Prepared }) { // a recovery is in progress
		return "", ""
	}
	if len(survivors) == 0 || anyReady(survivors) || len(clusterIDs(survivors)) > 1 || len(logConflicts(survivors)) > 0 {
		return "", ""
	}
	newest := slices.MaxFunc(survivors, compareLogs)
	if hasQuorum(newest.Members, slices.DeleteFunc(slices.Clone(survivors), func(n admin.Node) bool { return n.Reverted })) {
		return "", ""
	}
	if s := surveyed(nodes, answered(nodes)); s.unasked >= s.needed {
		return "", "The cluster may be serving: a majority of the voters could not be queried, so their state is unknown. Run `leasehold status --data-dir DIR` on their hosts.\nIf those hosts are lost, run that command on a surviving host to see which node to recover from."
	}
	advice = "First try to bring back a majority of the voters with their data. That way, no writes are lost.\n"
	advice += fmt.Sprintf("If that is impossible, recover from %s, which has the newest log of the nodes that responded (term %d, index %d).\n",
		newest.ID, newest.LogEnd.Term, newest.LogEnd.Index)
	unheard, silent := unheardMembers(newest.Members, survivors), unheardMembers(newest.Members, answered(nodes))
	if len(unheard) > 0 {
		advice += fmt.Sprintf("Writes that reached only %s would be lost. Before you recover, start every stopped node that still has its data, and check again.\n", strings.Join(unheard, ", "))
	}
	if empty := slices.DeleteFunc(unheard, func(id string) bool { return slices.Contains(silent, id) }); len(empty) > 0 {
		advice += fmt.Sprintf("%s responded without a log for this cluster. `leasehold repair` may have moved the log to replaced-TIME/ in that node's data directory. The moved log could be the newest. See %s.\n",
			strings.Join(empty, ", "), admin.AbandonPage)
	}
	if newest.Reverted && newest.ConfigFile != "" {
		advice += fmt.Sprintf("%s is known to have lost log entries, so add --force to the recover command below.\n", newest.ID)
	}
	return newest.ID, advice + recoverSteps(newest)
}

// compareLogs orders nodes by how up to date their logs are (the Raft paper, 5.4.1).
func compareLogs(a, b admin.Node) int {
	for _, n := range []*admin.Node{&a, &b} {
		if n.Reverted { // it loses a tie
			n.LastIndex = 0
		}
	}
	return cmp.Or(cmp.Compare(a.LogEnd.Term, b.LogEnd.Term), cmp.Compare(a.LogEnd.Index, b.LogEnd.Index), cmp.Compare(a.LastIndex, b.LastIndex))
}

func hasQuorum(members []cluster.Member, nodes []admin.Node) bool {
	voters := slices.DeleteFunc(slices.Clone(members), func(m cluster.Member) bool { return !m.Voter })
	return 2*len(unheardMembers(voters, nodes)) < len(voters)
}

// unheardMembers returns the IDs of the members that are not among the nodes.
func unheardMembers(members []cluster.Member, nodes []admin.Node) (ids []string) {
	for _, m := range members {
		if !slices.ContainsFunc(nodes, func(n admin.Node) bool { return n.ID == m.ID }) {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

func recoverSteps(n admin.Node) string {
	if n.ConfigFile != "" {
		return "To recover, " + onStoppedNode(n, "recover --config "+printable.ShellWord(string(n.ConfigFile)))
	}
	own, _ := memberOf(n, n.ID)
	return fmt.Sprintf("%s has no configuration file; see \"Without a configuration file\" in "+admin.RecoveryPage+" for the steps before and after this command:\n"+
		"  leasehold recover --from OLD-DIR --to DATA-DIR --id %s --initial-cluster %s --the-others-are-lost",
		n.ID, printable.ShellWord(n.ID), printable.ShellWord(n.ID+"="+cmp.Or(own.Address, "HOST:PORT")))
}

// onStoppedNode says how to run a command that needs the node stopped. In a Pod, the command stops the node itself.
func onStoppedNode(n admin.Node, arguments string) string {
	if n.Pod != nil {
		return fmt.Sprintf("run:\n  kubectl exec %s -- /leasehold %s", printable.ShellWord(n.ID), arguments)
	}
	return fmt.Sprintf("stop %s, run this command on its host, and start it again:\n  leasehold %s", n.ID, arguments)
}

// memberOf looks up an ID in a node's list of members.
func memberOf(n admin.Node, id string) (cluster.Member, bool) {
	for _, m := range n.Members {
		if m.ID == id {
			return m, true
		}
	}
	return cluster.Member{}, false
}

// markRecoverySource returns the nodes with RecoverFrom set.
func markRecoverySource(nodes []admin.Node) []admin.Node {
	from, _ := recoveryAdvice(nodes)
	marked := slices.Clone(nodes)
	for i, n := range nodes {
		marked[i].RecoverFrom = from != "" && n.ID == from && successorOf(n.Cluster, nodes) == ""
	}
	return marked
}
