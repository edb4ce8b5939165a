package operate

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/cmd/internal/admin"
)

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
