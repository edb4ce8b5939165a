package status

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/expiry"
	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/internal/settings"
)

// caution is a problem of a cluster that serves, on which an operator must act.
type caution struct {
	short  string // for the first line
	detail string // the cause and the remedy
}

const clockMayDiffer = 1.0 // seconds

// cautions returns the problems that the nodes report, and the expiry of the user's own certificate.
func cautions(nodes []admin.Node, now time.Time) []caution {
	all := slices.Concat(rejectionCautions(nodes), connectionCautions(nodes), diskCautions(nodes), failureCautions(nodes),
		moveCautions(nodes), bootstrapCautions(nodes), issuerCautions(nodes), reviewCautions(nodes), quotaCautions(nodes))
	for _, n := range nodes {
		var flags, details []string
		kept := "contents"
		for _, file := range n.Unusable {
			flags = append(flags, "--"+file.Flag)
			if settings.Of(file.Flag).Access() {
				kept = "permissions"
			}
			details = append(details, fmt.Sprintf("%s failed to reload --%s, and still uses the previous contents: %s", n.ID, file.Flag, file.Reason))
		}
		if len(n.ReplacedFiles) > 0 {
			all = append(all, caution{n.ID + " needs a restart to see replaced files",
				fmt.Sprintf("%s still sees the old contents of %s, because these files are mounted individually into its container and were replaced on the host. Restart the container",
					n.ID, strings.Join(n.ReplacedFiles, ", "))})
		}
		if len(flags) > 0 {
			all = append(all, caution{fmt.Sprintf("a restart of %s would fail because a file in %s is invalid; the running node still uses the previous %s", n.ID, strings.Join(flags, ", "), kept),
				strings.Join(details, "\n\n")})
		}
	}
	all = append(all, rejectedCertificates(nodes, now)...)
	all = append(all, overlaps(nodes)...)
	all = slices.Concat(all, restartCautions(nodes), settingCautions(nodes), clockCautions(nodes))
	for _, n := range nodes {
		for _, c := range n.Certificates {
			if c.Expires.Sub(now) < expiry.Notice(c.NotBefore, c.Expires) {
				all = append(all, caution{fmt.Sprintf("the %s certificate of %s %s", c.Name, n.ID, ends(c.Expires, now)),
					fmt.Sprintf("%s: %s %s: %s", n.ID, c.File, endsAt(c.Expires, now), expiry.Remedy(c.Name))})
			}
		}
	}
	return append(all, clientCautions(nodes, now)...)
}

func bootstrapCautions(nodes []admin.Node) (all []caution) {
	for _, n := range nodes {
		if !n.BootstrapsAlone {
			continue
		}
		var peers []string
		for _, member := range n.Members {
			if member.ID != n.ID {
				peers = append(peers, cmp.Or(member.Address, "HOST:PORT"))
			}
		}
		all = append(all, caution{n.ID + " could bootstrap a second cluster",
			fmt.Sprintf("%s would bootstrap a second cluster if it started with an empty data directory, because its initial-cluster names only itself. To prevent this, add `join: %s` to its configuration file, or restart the node with --join", n.ID, strings.Join(peers, ","))})
	}
	return all
}

// rejectedCertificates returns a caution for each problem that is likely, or that another node does not have. A separate CA for servers
// looks like a mistake to each node, but on all nodes it is probably intended.
func rejectedCertificates(nodes []admin.Node, now time.Time) (all []caution) {
	for _, n := range nodes {
		for _, p := range n.CertificateProblems {
			passes := func(other admin.Node) bool {
				return slices.ContainsFunc(other.Certificates, func(c admin.Certificate) bool { return c.Name == p.Name && c.Expires.After(now) }) &&
					!slices.ContainsFunc(other.CertificateProblems, func(q admin.CertificateProblem) bool { return q.Name == p.Name })
			}
			if p.Likely || slices.ContainsFunc(nodes, passes) {
				all = append(all, caution{fmt.Sprintf("clients may reject the %s certificate of %s", p.Name, n.ID), n.ID + ": " + p.Reason})
			}
		}
	}
	return all
}

// overlaps returns a caution for each pair of flags whose authorities overlap. Nodes that give the same reason share a paragraph.
func overlaps(nodes []admin.Node) []caution {
	byFlags := make(map[string]map[string][]string) // IDs by flags and reason
	for _, n := range nodes {
		for _, o := range n.Overlaps {
			flags := printable.Line(fmt.Sprintf("--%s and --%s", o.Flags[0], o.Flags[1])) // printable.Fields skips arrays
			if byFlags[flags] == nil {
				byFlags[flags] = make(map[string][]string)
			}
			byFlags[flags][o.Reason] = append(byFlags[flags][o.Reason], n.ID)
		}
	}
	var all []caution
	for _, flags := range slices.Sorted(maps.Keys(byFlags)) {
		var ids, details []string
		for _, reason := range slices.Sorted(maps.Keys(byFlags[flags])) {
			ids = append(ids, byFlags[flags][reason]...)
			details = append(details, strings.Join(byFlags[flags][reason], ", ")+": "+reason)
		}
		slices.Sort(ids)
		all = append(all, caution{fmt.Sprintf("the CAs in %s overlap on %s", flags, strings.Join(ids, ", ")), strings.Join(details, "\n\n")})
	}
	return all
}

func ends(at, now time.Time) string {
	left := at.Sub(now)
	if left <= 0 {
		return "has expired"
	}
	switch days := int(left / (24 * time.Hour)); days {
	case 0:
		return "expires in less than a day"
	case 1:
		return "expires in 1 day"
	default:
		return fmt.Sprintf("expires in %d days", days)
	}
}

func endsAt(at, now time.Time) string {
	if at.After(now) {
		return "expires at " + at.UTC().Format(time.RFC3339)
	}
	return "expired at " + at.UTC().Format(time.RFC3339)
}

// clockCautions returns a caution if the nodes' clocks differ.
func clockCautions(nodes []admin.Node) (all []caution) {
	clocks, most := make(pairing), 0.0
	for _, n := range nodes {
		for other, ahead := range n.Clocks {
			if math.Abs(ahead) > clockMayDiffer {
				clocks.add(n.ID, other)
				most = max(most, math.Abs(ahead))
			}
		}
	}
	if len(clocks) > 0 {
		odd, ids := clocks.odd()
		others := strings.Join(ids, ", ")
		all = append(all, caution{fmt.Sprintf("the clock of %s differs by %.1f s from that of %s", odd, most, others),
			fmt.Sprintf("%s: its clock differs by at least %.1f s from that of %s; synchronize all nodes with the same time servers", odd, most, others)})
	}
	return all
}

// pairing holds which nodes differ from which.
type pairing map[string]map[string]bool

func (p pairing) add(a, b string) {
	for _, ids := range [][2]string{{a, b}, {b, a}} {
		if p[ids[0]] == nil {
			p[ids[0]] = make(map[string]bool)
		}
		p[ids[0]][ids[1]] = true
	}
}

// odd returns the node that differs from most others, and these.
func (p pairing) odd() (id string, others []string) {
	for _, candidate := range slices.Sorted(maps.Keys(p)) {
		if len(p[candidate]) > len(p[id]) {
			id = candidate
		}
	}
	return id, slices.Sorted(maps.Keys(p[id]))
}

// cautionsInLine is how many cautions the first line has room for.
const cautionsInLine = 2

// withCautions appends the cautions to a verdict. A verdict with a caution says SERVING instead of healthy.
func withCautions(sentence string, all []caution) string {
	if len(all) == 0 {
		return sentence
	}
	var short []string
	for _, c := range all[:min(len(all), cautionsInLine)] {
		short = append(short, c.short)
	}
	if more := len(all) - len(short); more > 0 {
		short = append(short, fmt.Sprintf("%d more below", more))
	}
	if rest, healthy := strings.CutPrefix(sentence, healthyPrefix); healthy {
		sentence = "SERVING: " + rest
	}
	return sentence + "; warning: " + strings.Join(short, "; ")
}

// moveCautions returns the alarms of a move and the silent kube-apiservers, which the leader reports.
func moveCautions(nodes []admin.Node) (all []caution) {
	for _, n := range nodes {
		for _, alarm := range n.MoveAlarms {
			all = append(all, caution{"a migration alarm is active", alarm})
		}
		for _, warning := range n.SilentAPIServers {
			all = append(all, caution{"a kube-apiserver is not renewing its Lease", warning})
		}
	}
	return all
}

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

// issuerCautions returns one caution for the nodes without the keys of a JWT issuer, and one for those that cannot refresh them.
func issuerCautions(nodes []admin.Node) (all []caution) {
	for _, kind := range []struct {
		noKeys        bool
		short, detail string
	}{
		{true, "OIDC keys are missing on ", "%s has no signing keys for the OIDC issuer %s, and rejects its tokens: %s"},
		{false, "OIDC keys cannot be refreshed on ", "%s failed to refresh the signing keys of the OIDC issuer %s, and still uses the previous keys: %s"},
	} {
		var ids, details []string
		for _, n := range nodes {
			for _, p := range n.IssuerProblems {
				if p.NoKeys == kind.noKeys {
					ids, details = append(ids, n.ID), append(details, fmt.Sprintf(kind.detail, n.ID, p.URL, p.Reason))
				}
			}
		}
		if len(ids) > 0 {
			details = append(details, "check that the issuer is running, and that the nodes can reach it and trust its certificate")
			all = append(all, caution{kind.short + strings.Join(slices.Compact(ids), ", "), strings.Join(details, "\n")})
		}
	}
	return all
}

// checkIssuerKeys returns an error if a node, or the one named by only, lacks keys that the next node could lose at its restart too.
func checkIssuerKeys(nodes []admin.Node, only string) error {
	for _, n := range nodes {
		for _, p := range n.IssuerProblems {
			if p.KeysElsewhere && (only == "" || n.ID == only) {
				return fmt.Errorf("%s has no signing keys for the OIDC issuer %q. Do not restart other nodes until it has them: a restarted node loses its keys, and may fail to fetch them too. If the issuer is no longer used, remove it from the configuration", printable.Line(n.ID), p.URL)
			}
		}
	}
	return nil
}

// reviewCautions returns one caution for all nodes that could not ask their Kubernetes cluster about rights.
func reviewCautions(nodes []admin.Node) []caution {
	var ids, details []string
	for _, n := range nodes {
		if n.ReviewFailure != "" {
			ids = append(ids, n.ID)
			details = append(details, fmt.Sprintf("within the last minute, %s failed to send a SubjectAccessReview to the Kubernetes cluster in --authorization-kubeconfig: %s", n.ID, n.ReviewFailure))
		}
	}
	if len(ids) == 0 {
		return nil
	}
	details = append(details, "requests that need a SubjectAccessReview fail with 503. Check that --authorization-kubeconfig points to a load balancer for all kube-apiservers, that its credentials are valid, and that its user has the role system:auth-delegator")
	return []caution{{"authorization reviews fail on " + strings.Join(ids, ", "), strings.Join(details, "\n\n")}}
}

// quotaNearlyUsed is the part of a quota from which status warns, as the alert LeaseholdQuotaNearlyUsed does.
const quotaNearlyUsed = 0.8

// fullest returns the node that uses the largest part of its quota, and that part. It returns nil if no node reports a quota.
func fullest(nodes []admin.Node) (node *admin.Node, used float64) {
	for i, n := range nodes {
		if n.Usage.Quota <= 0 {
			continue
		}
		if part := float64(n.Usage.Bytes) / float64(n.Usage.Quota); node == nil || part > used {
			node, used = &nodes[i], part
		}
	}
	return node, used
}

// usageLine says how much of the quota is used, and by which namespace if one has a tenth of that. Without a quota it is empty.
func usageLine(nodes []admin.Node) string {
	n, _ := fullest(nodes)
	if n == nil {
		return ""
	}
	line := fmt.Sprintf("stored: %s of %s", mebibytes(n.Usage.Bytes), mebibytes(n.Usage.Quota))
	switch {
	case 10*n.Usage.LargestBytes < n.Usage.Bytes: // after a leak over many namespaces, the largest is a bystander
	case n.Usage.LargestNamespace != "":
		line += fmt.Sprintf("; largest namespace: %q, %s", n.Usage.LargestNamespace, mebibytes(n.Usage.LargestBytes))
	case n.Usage.LargestBytes >= 1<<20:
		line += "; Namespace objects use " + mebibytes(n.Usage.LargestBytes)
	}
	return line
}

func quotaCautions(nodes []admin.Node) []caution {
	n, used := fullest(nodes)
	if used < quotaNearlyUsed {
		return nil
	}
	return []caution{{fmt.Sprintf("%.0f%% of the storage quota of %s is used", 100*used, n.ID),
		n.ID + " may reject writes that create or enlarge objects once its storage quota is full. Delete objects, or raise --quota-bytes and add memory and disk space"}}
}

func mebibytes(bytes int64) string { return fmt.Sprintf("%.1f MiB", float64(bytes)/(1<<20)) }

// restartCautions returns one caution for the nodes whose configuration files have changed.
func restartCautions(nodes []admin.Node) []caution {
	var ids, keys, details []string
	for _, n := range nodes {
		if len(n.PendingKeys) > 0 {
			ids, keys = append(ids, n.ID), append(keys, n.PendingKeys...)
			details = append(details, fmt.Sprintf("%s needs a restart to apply these changed settings in %s: %s", n.ID, n.ConfigFile, strings.Join(n.PendingKeys, ", ")))
		}
	}
	if len(ids) == 0 {
		return nil
	}
	slices.Sort(keys)
	details = append(details, "restart one node at a time, and run `leasehold status --wait 2m` after each")
	return []caution{{fmt.Sprintf("%s a restart (%s)", subject(ids, "needs", "need"), strings.Join(slices.Compact(keys), ", ")), strings.Join(details, "\n")}}
}

// settingCautions names the nodes whose shared settings differ from those of most nodes. Flags that divide the nodes alike share a caution.
func settingCautions(nodes []admin.Node) (all []caution) {
	for rest := differences(nodes); len(rest) > 0; {
		first, effect := rest[0], ""
		alike := func(d admin.Difference) bool {
			return d.Files == first.Files && slices.EqualFunc(d.Groups, first.Groups, slices.Equal)
		}
		var flags []string
		for _, d := range rest {
			if !alike(d) {
				continue
			}
			flags = append(flags, "--"+d.Flag)
			if d.Access {
				effect = ", so a user's access depends on the node"
			}
		}
		rest = slices.DeleteFunc(rest, alike)
		what, manually := "values", "set the same values on all nodes"
		if first.Files {
			what, manually = "files", "copy the same files to all nodes"
		}
		short := fmt.Sprintf("%s different %s for %s than %s",
			subject(slices.Concat(first.Groups[1:]...), "has", "have"), what, strings.Join(flags, ", "), strings.Join(first.Groups[0], ", "))
		all = append(all, caution{short,
			short + effect + ".\nIf `leasehold init` created the cluster, remove any per-node overrides from pki/config/ID/, and run `leasehold config deliver`.\nOtherwise, " + manually})
	}
	return all
}

// differences returns the most complete report about each flag, in order. It omits flags that wait for a restart, which has its own caution.
func differences(nodes []admin.Node) []admin.Difference {
	byFlag := make(map[string]admin.Difference)
	for _, n := range nodes {
		for _, d := range n.Differences {
			if len(d.Groups) > 1 && len(slices.Concat(d.Groups...)) > len(slices.Concat(byFlag[d.Flag].Groups...)) {
				byFlag[d.Flag] = d
			}
		}
	}
	for _, n := range nodes {
		for _, key := range n.PendingKeys {
			delete(byFlag, key)
		}
	}
	return slices.SortedFunc(maps.Values(byFlag), func(a, b admin.Difference) int { return strings.Compare(a.Flag, b.Flag) })
}

// subject returns a list of nodes with the matching form of a verb.
func subject(ids []string, singular, plural string) string {
	if len(ids) == 1 {
		return ids[0] + " " + singular
	}
	return strings.Join(ids, ", ") + " " + plural
}
