package operate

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
	all := slices.Concat(rejectionCautions(nodes), connectionCautions(nodes),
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
