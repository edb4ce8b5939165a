package status

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/cmd/internal/admin"
)

const rejectionsListed = 10

// rejectionRemedies has the remedy for each code and port.
var rejectionRemedies = map[admin.Rejection]string{
	{Code: http.StatusUnauthorized}:                 "401: the credentials have expired, or were revoked or removed. Give the client new credentials, or stop the client",
	{Code: http.StatusForbidden}:                    "403: the user lacks a permission, or the storage quota is full. Check recent changes to the RBAC manifests in --rbac-path",
	{Code: http.StatusTooManyRequests}:              "429: the node has reached a limit (its log says which). Reduce the client's load, or raise the limit",
	{Code: http.StatusUnauthorized, EtcdPort: true}: "401 on the etcd port: the certificate is revoked or has expired. Give the client a new certificate, or stop the client",
	{Code: http.StatusForbidden, EtcdPort: true}:    "403 on the etcd port: the client certificate's name is not allowed. Add the name to --etcd-client-names and restart the nodes, or stop the client",
}

// rejectionCautions returns one caution for all known clients that the nodes reject.
func rejectionCautions(nodes []admin.Node) []caution {
	ids, users, atLeast := make(map[admin.Rejection][]string), make(map[string]bool), ""
	for _, n := range nodes {
		for _, r := range n.Rejections {
			key := admin.Rejection{User: r.User, Lease: r.Lease, Code: r.Code, EtcdPort: r.EtcdPort}
			ids[key], users[r.User] = append(ids[key], n.ID), true
		}
		if len(n.Rejections) >= admin.MaxRejections {
			atLeast = "at least "
		}
	}
	if len(ids) == 0 {
		return nil
	}
	all := slices.Collect(maps.Keys(ids))
	admin.SortRejections(all)
	short := fmt.Sprintf(`requests of user "%s" are being rejected`, all[0].User)
	if len(users) > 1 {
		short = fmt.Sprintf("requests of %s%d users are being rejected", atLeast, len(users))
	}
	var lines, remedies []string
	for _, r := range all[:min(len(all), rejectionsListed)] {
		what := fmt.Sprintf(`for Lease "%s"`, r.Lease)
		if r.EtcdPort {
			what = "at the etcd port"
		}
		lines = append(lines, fmt.Sprintf(`user "%s" gets %d %s on %s`, r.User, r.Code, what, strings.Join(ids[r], ", ")))
		remedies = append(remedies, rejectionRemedies[admin.Rejection{Code: r.Code, EtcdPort: r.EtcdPort}])
	}
	if len(all) > rejectionsListed {
		lines = append(lines, "use -o json to see more rejected requests")
	}
	slices.Sort(remedies)
	return []caution{{short, strings.Join(append(lines, slices.Compact(remedies)...), "\n")}}
}

// connectionCautions returns one caution for all nodes that are at their connection limit.
func connectionCautions(nodes []admin.Node) []caution {
	var ids, lines []string
	for _, n := range nodes {
		if c := n.ConnectionLimit; c != (admin.ConnectionLimit{}) {
			line := fmt.Sprintf("%s has reached its connection limit: it has %d connections of at most %d", n.ID, c.Open, c.Max)
			if c.UserOpen > 0 {
				line += fmt.Sprintf(`, and user "%s" has %d of them`, c.User, c.UserOpen)
			}
			ids, lines = append(ids, n.ID), append(lines, line)
		}
	}
	if len(ids) == 0 {
		return nil
	}
	lines = append(lines, "new watches can get 429 (Too Many Requests). Fix any client that leaks connections, or raise the node's memory limit or open file limit")
	return []caution{{"the connection limit is reached on " + strings.Join(ids, ", "), strings.Join(lines, "\n")}}
}
