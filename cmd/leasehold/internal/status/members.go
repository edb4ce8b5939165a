package status

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
)

// The leader's report on a member that gave no status is an entry in the list of nodes, with one of these as Barred.
// A member that responds counts for the quorum, but that does not prove that it is ready.
var (
	errResponds = errors.New("the leader reports that this member responds")
	errSilent   = errors.New("the leader reports that this member does not respond")
)

// reportTimeout is short, because a cluster that has just lost its leader does not respond, and the report is optional.
const reportTimeout = 2 * time.Second

// withLeaderReports adds the leader's report on each member that gave no status. nodes[i] is the result of contexts[i].
func withLeaderReports(ctx context.Context, nodes []admin.Node, contexts []kubeconfig.Context) []admin.Node {
	known := answered(nodes)
	ready := slices.IndexFunc(nodes, func(n admin.Node) bool { return n.Ready })
	if ready < 0 || surveyed(nodes, known).unheard == 0 {
		return nodes
	}
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	var list admin.MemberList
	err := admin.ClientOf(contexts[ready:ready+1]).Request(ctx, http.MethodGet, admin.MembersPath, nil, &list)
	if err != nil {
		return nodes
	}
	for _, member := range list.Members {
		if member.Role != "awaited" && !hasID(known, member.ID) {
			nodes = append(nodes, reportOn(member))
		}
	}
	return nodes
}

func reportOn(member cluster.MemberStatus) admin.Node {
	var n admin.Node
	n.ID, n.Role, n.Barred = member.ID, member.Role, errSilent
	if member.Responding {
		n.Barred = errResponds
	}
	n.Error = n.Barred.Error()
	return n
}

func isReport(n admin.Node) bool { return n.Barred == errResponds || n.Barred == errSilent }

// queried returns the nodes without the leader's reports.
func queried(nodes []admin.Node) []admin.Node {
	return slices.DeleteFunc(slices.Clone(nodes), isReport)
}

func hasID(nodes []admin.Node, id string) bool {
	return slices.ContainsFunc(nodes, func(n admin.Node) bool { return n.ID == id })
}

// hasReport reports whether the leader says this of a member.
func hasReport(nodes []admin.Node, id string, report error) bool {
	return slices.ContainsFunc(nodes, func(n admin.Node) bool { return n.ID == id && n.Barred == report })
}
