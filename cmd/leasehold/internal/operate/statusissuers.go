package operate

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/printable"
)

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
