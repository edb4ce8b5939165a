package operate

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/expiry"
	"github.com/leasehold/leasehold/cmd/internal/printable"
)

// clientCautions returns the expiry of the kubeconfig's own certificate, and one caution for the certificates of all other users.
func clientCautions(nodes []admin.Node, now time.Time) (all []caution) {
	byUser := make(map[string]admin.ClientCertificate)
	for _, n := range nodes {
		for _, c := range n.ExpiringClients {
			if known, ok := byUser[c.User]; !ok || c.LastUsed.After(known.LastUsed) {
				byUser[c.User] = c
			}
		}
	}
	for _, n := range nodes {
		if at := n.ClientCertificateExpires; !at.IsZero() && at.Sub(now) < expiry.ClientNotice(n.ClientNotBefore, at) {
			all = append(all, caution{"the client certificate of this kubeconfig " + ends(at, now),
				fmt.Sprintf("the client certificate of this kubeconfig %s: renew it with `leasehold kubeconfig --user %s --force`, "+
					"or renew all expiring client certificates with `leasehold pki renew --clients`",
					endsAt(at, now), printable.ShellWord(cmp.Or(string(n.ClientUser), "NAME")))})
			if byUser[n.ClientUser.String()].Expires.Equal(at) {
				delete(byUser, n.ClientUser.String())
			}
			break
		}
	}
	clients := slices.SortedFunc(maps.Values(byUser), func(a, b admin.ClientCertificate) int {
		return cmp.Or(a.Expires.Compare(b.Expires), strings.Compare(a.User, b.User))
	})
	if len(clients) == 0 {
		return all
	}
	short := fmt.Sprintf(`the client certificate of user "%s" %s`, clients[0].User, ends(clients[0].Expires, now))
	if len(clients) > 1 {
		short = fmt.Sprintf("the client certificates of %d users must be renewed", len(clients))
	}
	var detail strings.Builder
	for _, c := range clients {
		fmt.Fprintf(&detail, "the client certificate of user \"%s\" %s (last used %s)\n", c.User, endsAt(c.Expires, now), c.LastUsed.UTC().Format(time.RFC3339))
	}
	detail.WriteString("run `leasehold pki renew --clients` (or `leasehold kubeconfig --user NAME --force` for a single user), and copy the new files to the clients")
	return append(all, caution{short, detail.String()})
}
