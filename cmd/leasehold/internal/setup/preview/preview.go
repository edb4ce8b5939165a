// Package preview describes what a bundle would change on a host, in terms of settings, certificates and permissions. It reads no
// files, and its text never contains a key or a token.
package preview

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	rbacv1 "k8s.io/api/rbac/v1"

	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/internal/process"
	"github.com/leasehold/leasehold/cmd/internal/settings"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/bundle"
	"github.com/leasehold/leasehold/httpapi/auth"
)

// Report is the output of config install --dry-run -o json. The workstation and the host may run different versions, so fields are only
// ever added.
type Report struct {
	Node     string    `json:"node"`
	Created  time.Time `json:"created,omitzero"`   // of the bundle
	Digest   string    `json:"digest,omitempty"`   // of the files that the host has now; see bundle.Manifest.Digest
	Problems []string  `json:"problems,omitempty"` // why the host rejects the bundle
	Warnings []string  `json:"warnings,omitempty"`
	Changes  []string  `json:"changes,omitempty"` // that take no permission away
	Losses   []string  `json:"losses,omitempty"`  // the changes that do, or may, other than revocations
	// NewSubjects are bound for the first time, and have no static token.
	NewSubjects []rbacv1.Subject `json:"newSubjects,omitempty"`
	// Revokes is set if --only revocations would add one now, and OnlyRevokes if the source has changed at most revocations.
	Revokes     bool `json:"revokes,omitempty"`
	OnlyRevokes bool `json:"onlyRevokes,omitempty"`
	// RevokedNodes has the IDs of the nodes that the bundle revokes and the host does not.
	RevokedNodes []string `json:"revokedNodes,omitempty"`
	// HasRun is set if the bundle's node is configured here, and its data directory has been part of a cluster.
	HasRun bool `json:"hasRun,omitempty"`
	// PendingAccess has the settings whose previous values still grant access, until the node restarts.
	PendingAccess []string `json:"pendingAccess,omitempty"`
}

// NewNode is the only entry of Changes on a host that is not configured as the bundle's node. All versions use this text.
const NewNode = "installs a new node configuration"

// The exit codes of a dry run that finds changes.
const (
	exitChanges = 3
	exitLosses  = 4
)

// ExitKeepsAccess is the exit code of an installation that withdraws access only once the node restarts.
const ExitKeepsAccess = 5

// KeepsAccess returns the error for nodes that still run with the previous values of some settings.
func KeepsAccess(nodes, keys []string) error {
	return &process.ExitError{Code: ExitKeepsAccess, Message: fmt.Sprintf(
		"the files are installed, but access by the previous %s remains on %s; restart the nodes one at a time, while all others are ready",
		printable.Line(strings.Join(keys, ", ")), printable.Line(strings.Join(nodes, ", ")))}
}

// Verdict returns the result of a dry run that no host rejects: nil if nothing would change.
func Verdict(reports ...*Report) error {
	switch {
	case slices.ContainsFunc(reports, func(r *Report) bool { return len(r.Losses) > 0 }):
		return &process.ExitError{Code: exitLosses, Message: "dry run: the changes are valid, but would remove permissions"}
	case slices.ContainsFunc(reports, func(r *Report) bool { return len(r.Changes) > 0 }):
		return &process.ExitError{Code: exitChanges, Message: "dry run: the changes are valid"}
	}
	return nil
}

// Config is the configuration of a host before or after an installation.
type Config struct {
	Settings *bundle.Settings
	Inputs   map[string]bundle.Files // by key, the files that it makes the node read
	Files    bundle.Files            // those that bundles manage
}

// Tokens returns the static tokens, none if their file is invalid.
func (c Config) Tokens() auth.Tokens {
	tokens, _, _ := auth.ReadTokens(joined(c.Inputs["token-auth-file"]))
	return tokens
}

// Compare adds the differences between two configurations, except revocations. A file that cannot be parsed counts as empty.
func (r *Report) Compare(current, next Config) {
	keys := slices.Concat(current.Settings.Keys(), next.Settings.Keys())
	slices.Sort(keys)
	for _, key := range slices.Compact(keys) {
		r.compareValues(key, current.Settings.Value(key), next.Settings.Value(key))
		if !maps.EqualFunc(current.Inputs[key], next.Inputs[key], bytes.Equal) {
			r.compareFiles(key, current, next)
		}
	}
	for _, env := range []string{bundle.ProxyEnv, bundle.EtcdProxyEnv} {
		if !bytes.Equal(current.Files[env], next.Files[env]) {
			flags := func(c Config) string { return shown(strings.Join(bundle.ProxyArguments(c.Files[env]), " ")) }
			r.add(false, "flags of %s: %s -> %s (needs a restart of that service)", bundle.ProxyService(env), flags(current), flags(next))
		}
	}
}

func (r *Report) compareValues(key, current, next string) {
	switch kind := settings.Of(key); {
	case current == next, key == "join":
	case kind.Membership() && key != "peer-advertise":
		r.add(false, "%s: %s -> %s", key, shown(current), shown(next))
	default: // the files of an input tell whether anyone loses access
		r.add(kind.Access() && !kind.Input(), "%s: %s -> %s (needs a restart)", key, shown(current), shown(next))
	}
}

func (r *Report) compareFiles(key string, current, next Config) {
	before, after := joined(current.Inputs[key]), joined(next.Inputs[key])
	switch certificates := bundle.Certificates(after); {
	case key == "rbac-path":
		r.comparePolicies(current, next)
	case key == "token-auth-file":
		r.compareTokens(before, after)
	case key == "revocation-file", strings.HasSuffix(key, "key-file"), bytes.Equal(before, after):
	case strings.HasSuffix(key, "-ca-file"):
		r.compareCAs(key, bundle.Certificates(before), certificates)
	case strings.HasSuffix(key, "-cert-file") && len(certificates) > 0:
		r.add(false, "%s: new certificate from %q, valid until %s", key, certificates[0].Issuer, certificates[0].NotAfter.Format(time.DateOnly))
	case settings.Of(key).Access() && before != nil:
		r.add(true, "%s: the file's contents would change, so some users may lose access", key)
	default:
		r.add(false, "%s: the file's contents would change", key)
	}
}

func (r *Report) compareCAs(key string, current, next []*x509.Certificate) {
	for _, ca := range next {
		if !slices.ContainsFunc(current, ca.Equal) {
			r.add(false, "%s: adds the trusted CA %q", key, ca.Subject)
		}
	}
	for _, ca := range current {
		if !slices.ContainsFunc(next, ca.Equal) {
			r.add(true, "%s: all certificates from the CA %q lose access", key, ca.Subject)
		}
	}
}

func (r *Report) add(loss bool, format string, args ...any) {
	list := &r.Changes
	if loss {
		list = &r.Losses
	}
	*list = append(*list, fmt.Sprintf(format, args...))
}

func shown(value string) string {
	if strings.Contains(value, " ") {
		return strconv.Quote(value)
	}
	return cmp.Or(value, "(not set)")
}

// joined returns the contents of files, in the order of their names.
func joined(files bundle.Files) (all []byte) {
	for _, name := range slices.Sorted(maps.Keys(files)) {
		all = append(all, files[name]...)
	}
	return all
}
