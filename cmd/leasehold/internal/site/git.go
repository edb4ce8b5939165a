package site

import (
	"crypto/tls"
	"os/exec"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/ca"
)

// checkout is what git knows about the directory.
type checkout struct {
	committed time.Time // of HEAD; zero unless git tracks the list of nodes
	tracked   []string  // relative to the directory
}

// checkout asks git once, and warns of secrets in the wrong place.
func (d *Dir) checkout() *checkout {
	if d.git != nil {
		return d.git
	}
	d.git = &checkout{}
	git := func(arguments ...string) string {
		out, _ := exec.Command("git", append([]string{"-C", d.Place.Dir}, arguments...)...).Output() // without git, there is no checkout
		return strings.TrimSpace(string(out))
	}
	if d.git.tracked = strings.Split(git("ls-files", "-z"), "\x00"); !slices.Contains(d.git.tracked, siteFile) {
		return d.git
	}
	if seconds, err := strconv.ParseInt(git("log", "-1", "--no-show-signature", "--format=%ct"), 10, 64); err == nil {
		d.git.committed = time.Unix(min(seconds, time.Now().Unix()), 0).UTC() // a commit from a fast clock must not block later ones
	}
	if slices.ContainsFunc(d.git.tracked, func(name string) bool { return strings.HasSuffix(name, "ca.key") }) {
		d.note("warning: git tracks a CA key in %s; see Deliver from git in docs/operations/settings.md", d.Place.Dir)
	}
	shared, _ := d.sourceSettings("") // building a bundle reports an error
	if tokens := path.Join(configDir, "tokens.csv"); d.Out.Has(d.source("tokens.csv")) && !slices.Contains(d.git.tracked, tokens) && shared != nil && !shared.Has("token-auth-file") {
		d.note("warning: git does not track %s, so a delivery from another checkout would remove all tokens; "+
			"to make that an error, add \"token-auth-file: tokens.csv\" to %s", d.source("tokens.csv"), d.source("serve.yaml"))
	}
	return d.git
}

// leavesToHost reports whether bundles omit a node's key pair, because a checkout has its certificate without the matching key.
func (d *Dir) leavesToHost(base string) bool {
	if d.checkout().committed.IsZero() {
		return false
	}
	files := ca.KeyPairAt(base)
	cert, _ := d.Out.Read(files.Cert)
	key, _ := d.Out.Read(files.Key)
	_, err := tls.X509KeyPair(cert, key)
	return err != nil
}
