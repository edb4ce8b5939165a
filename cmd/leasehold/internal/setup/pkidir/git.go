package pkidir

import (
	"cmp"
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"iter"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/bundle"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
)

// readCheckout returns nil unless git tracks the list of nodes. It fetches the history of a shallow clone, and warns of secrets in the
// wrong place.
func (d *Dir) readCheckout() *bundle.Git {
	git := d.runGit
	tracked := strings.Split(git("ls-files", "-z"), "\x00")
	if !slices.Contains(tracked, siteFile) {
		return nil
	}
	history := &bundle.Git{}
	isShallow := func() bool { return git("rev-parse", "--is-shallow-repository") == "true\n" }
	if isShallow() {
		if git("fetch", "--unshallow"); isShallow() {
			d.note("warning: `git fetch --unshallow` failed in %s, so the hosts may reject changes from this shallow clone; make a full clone (without --depth)", d.Place.Dir)
		}
	}
	for line := range strings.Lines(git("log", "--no-show-signature", "--format=%ct %at %ae %s")) {
		committed, identity, _ := strings.Cut(line, " ")
		seconds, _ := strconv.ParseInt(committed, 10, 64)
		history.Head = cmp.Or(history.Head, time.Unix(seconds, 0).UTC())
		history.Commits = append(history.Commits, shortDigest(identity))
	}
	if history.Commits == nil {
		return nil
	}
	d.addVersions(history)
	if slices.ContainsFunc(tracked, func(name string) bool { return strings.HasSuffix(name, "ca.key") }) {
		d.note("warning: git tracks a CA key in %s; see \"Keep pki in git\" in docs/reference/manual-setup.md", d.Place.Dir)
	}
	const tokens = "tokens.csv"
	if shared, err := d.sourceSettings(""); err == nil && !shared.Has("token-auth-file") && d.Out.Has(d.source(tokens)) && !slices.Contains(tracked, configDir+"/"+tokens) {
		d.note(`warning: git does not track %s, so "leasehold config deliver" from another checkout would remove all static tokens. `+
			`To block such a delivery, add "token-auth-file: %s" to %s`, d.source(tokens), tokens, d.source(bundle.SettingsFile))
	}
	return history
}

func (d *Dir) runGit(arguments ...string) string {
	out, _ := exec.Command("git", append([]string{"-C", d.Place.Dir, "-c", "core.quotePath=false"}, arguments...)...).Output() // without git, there is no checkout
	return string(out)
}

func shortDigest(text string) string { return fmt.Sprintf("%.6x", sha256.Sum256([]byte(text))) }

// addVersions sets Versions, Uncommitted and Dirty. A version includes how often its file has had that content, so that an earlier one does
// not stand in for an uncommitted revert.
func (d *Dir) addVersions(history *bundle.Git) {
	base, identity, times := "HEAD", []string{"log", "--no-show-signature", "--format=%at %ae %s"}, map[string]int{}
	if strings.Contains(d.runGit(append(identity, "HEAD..@{upstream}")...), d.runGit(append(identity, "-1")...)) {
		base = "@{upstream}" // HEAD amends a pushed commit, so Commits cannot tell them apart
	}
	list := func(command ...string) iter.Seq[string] {
		return strings.Lines(d.runGit(append(command, "--", configDir, siteFile, bundle.RevokedFile, "*ca.crt")...))
	}
	add := func(name, blob string) {
		key := name + strings.Trim(blob, "0\n") // a deleted file has zeros in the log, and no hash
		times[key]++
		history.Versions = append(history.Versions, shortDigest(fmt.Sprint(times[key], key)))
	}
	for line := range list("log", "--no-show-signature", "--format=", "--raw", "--no-abbrev", "--no-renames", "--relative", base) {
		if change, name, ok := strings.Cut(line, "\t"); ok {
			add(name, strings.Fields(change)[3])
		}
	}
	committed := len(history.Versions)
	for _, command := range [][]string{{"diff", "--name-only", "--no-renames", "--relative", base}, {"ls-files", "--others", "--exclude-standard"}} {
		for name := range list(command...) {
			add(name, d.runGit("hash-object", "--", strings.TrimSuffix(name, "\n")))
		}
	}
	history.Uncommitted = history.Versions[committed:]
	history.Dirty = len(history.Uncommitted) > 0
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
