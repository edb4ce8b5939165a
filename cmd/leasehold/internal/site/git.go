package site

import (
	"cmp"
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/bundle"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/ca"
)

// readCheckout returns nil unless git tracks the list of nodes. It fetches the history of a shallow clone, and warns of secrets in the
// wrong place.
func (d *Dir) readCheckout() *bundle.Git {
	git := func(arguments ...string) string {
		out, _ := exec.Command("git", append([]string{"-C", d.Place.Dir}, arguments...)...).Output() // without git, there is no checkout
		return string(out)
	}
	tracked := strings.Split(git("ls-files", "-z"), "\x00")
	if !slices.Contains(tracked, siteFile) {
		return nil
	}
	history := &bundle.Git{Dirty: git("status", "--porcelain", "--", configDir, siteFile, bundle.RevokedFile, "*ca.crt") != ""}
	isShallow := func() bool { return git("rev-parse", "--is-shallow-repository") == "true\n" }
	if isShallow() {
		if git("fetch", "--unshallow"); isShallow() {
			d.note("warning: git fetch --unshallow failed in %s, so the hosts may reject this checkout; clone it without --depth", d.Place.Dir)
		}
	}
	for line := range strings.Lines(git("log", "--no-show-signature", "--format=%ct %at %ae %s")) {
		committed, identity, _ := strings.Cut(line, " ")
		seconds, _ := strconv.ParseInt(committed, 10, 64)
		history.Head = cmp.Or(history.Head, time.Unix(seconds, 0).UTC())
		history.Commits = append(history.Commits, fmt.Sprintf("%.6x", sha256.Sum256([]byte(identity))))
	}
	if history.Commits == nil {
		return nil
	}
	if slices.ContainsFunc(tracked, func(name string) bool { return strings.HasSuffix(name, "ca.key") }) {
		d.note("warning: git tracks a CA key in %s; see Deliver from git in docs/reference/manual-setup.md", d.Place.Dir)
	}
	const tokens = "tokens.csv"
	if shared, err := d.sourceSettings(""); err == nil && !shared.Has("token-auth-file") && d.Out.Has(d.source(tokens)) && !slices.Contains(tracked, configDir+"/"+tokens) {
		d.note(`warning: git does not track %s, so a delivery from another checkout would remove all tokens; `+
			`to make that an error, add "token-auth-file: %s" to %s`, d.source(tokens), tokens, d.source(bundle.SettingsFile))
	}
	return history
}

// leavesToHost reports whether bundles omit a node's key pair, because a checkout has its certificate without the matching key.
func (d *Dir) leavesToHost(base string) bool {
	if d.git() == nil {
		return false
	}
	files := ca.KeyPairAt(base)
	cert, _ := d.Out.Read(files.Cert)
	key, _ := d.Out.Read(files.Key)
	_, err := tls.X509KeyPair(cert, key)
	return err != nil
}
