package pkidir

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/bundle"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/fileset"
)

// gitTimeout limits each git command. One may contact a server, while a revocation waits.
const gitTimeout = 30 * time.Second

// checkout is what git knows of the directory. All names are relative to the directory.
type checkout struct {
	dir     string
	history *bundle.Git     // nil unless git tracks the list of nodes
	known   map[string]bool // the files whose changes history covers, also deleted ones, with links resolved
	err     error           // why no bundle may be built; the first failure of git
}

func (c *checkout) isDirty() bool { return c.history != nil && c.history.Dirty }

// inCheckout reports whether a directory, which need not exist, or one above it has a repository.
func inCheckout(dir string) bool {
	for dir = resolved(dir); !fileset.Exists(filepath.Join(dir, ".git")); dir = filepath.Dir(dir) {
		if dir == filepath.Dir(dir) {
			return false
		}
	}
	return true
}

// resolved returns an absolute path, without links if the file exists.
func resolved(file string) string {
	file, _ = filepath.Abs(file) // it fails only without a working directory
	target, _ := filepath.EvalSymlinks(file)
	return cmp.Or(target, file)
}

// readCheckout fetches the history of a shallow clone.
func (d *Dir) readCheckout() *checkout {
	c := &checkout{dir: d.Place.Dir, known: map[string]bool{}}
	if !fileset.Exists(c.dir) || !inCheckout(c.dir) {
		return c
	}
	tracked := c.lines("ls-files")
	c.checkNoKeys()
	if !slices.Contains(tracked, siteFile) || c.query("rev-parse", "--quiet", "--verify", "HEAD") == "" {
		return c
	}
	if c.run("rev-parse", "--is-shallow-repository") == "true\n" {
		c.run("fetch", "--unshallow")
	}
	c.history = &bundle.Git{}
	for _, line := range c.lines("log", "--no-show-signature", "--format=%ct %at %ae %s") {
		committed, identity, _ := strings.Cut(line, " ")
		seconds, _ := strconv.ParseInt(committed, 10, 64)
		c.history.Head = cmp.Or(c.history.Head, time.Unix(seconds, 0).UTC())
		c.history.Commits = append(c.history.Commits, shortDigest(identity+"\n"))
	}
	paths := slices.Concat([]string{configDir, siteFile, bundle.RevokedFile, "*ca.crt"}, c.linkTargets(d))
	c.checkComplete(paths)
	c.addVersions(paths)
	c.addFirst()
	return c
}

// runGit ignores the variables with which a hook of git selects its own repository.
func runGit(dir string, arguments ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), gitTimeout)
	defer cancel()
	command := exec.CommandContext(ctx, "git", slices.Concat([]string{"-C", dir, "-c", "core.quotePath=false"}, arguments)...)
	command.Env = slices.DeleteFunc(os.Environ(), func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return slices.Contains([]string{"GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE", "GIT_COMMON_DIR", "GIT_OBJECT_DIRECTORY",
			"GIT_ALTERNATE_OBJECT_DIRECTORIES", "GIT_QUARANTINE_PATH"}, name)
	})
	var stderr bytes.Buffer
	command.Stderr, command.WaitDelay = &stderr, time.Second
	out, err := command.Output()
	if err != nil {
		err = fmt.Errorf("%s is in a git repository, but `git %s` failed: %w\n%s", printable.Line(dir), arguments[0], cmp.Or(ctx.Err(), err),
			printable.Lines(strings.TrimSpace(stderr.String())))
	}
	return string(out), err
}

// run returns the output of git, or sets err.
func (c *checkout) run(arguments ...string) string {
	out, err := runGit(c.dir, arguments...)
	c.err = cmp.Or(c.err, err)
	return out
}

func (c *checkout) lines(arguments ...string) []string {
	return strings.FieldsFunc(c.run(arguments...), func(r rune) bool { return r == '\n' })
}

// query is run for a command that exits with 1 if it finds nothing.
func (c *checkout) query(arguments ...string) string {
	out, err := runGit(c.dir, arguments...)
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != 1 {
		c.err = cmp.Or(c.err, err)
	}
	return out
}

func shortDigest(text string) string { return fmt.Sprintf("%.6x", sha256.Sum256([]byte(text))) }

// nameOf returns the name under which git may know a file.
func (c *checkout) nameOf(file string) string { return relative(resolved(c.dir), resolved(file)) }

// linkTargets returns the directories and files of this repository to which links in configDir lead, and the submodules that contain them.
func (c *checkout) linkTargets(d *Dir) (targets []string) {
	top := strings.TrimSuffix(c.run("rev-parse", "--show-toplevel"), "\n")
	names, _ := d.Out.List(d.source()) // building a bundle reports an error
	for _, name := range names {
		for ; name != "."; name = path.Dir(name) {
			info, err := os.Lstat(d.source(name))
			target := resolved(d.source(name))
			if err != nil || info.Mode()&os.ModeSymlink == 0 || !filepath.IsLocal(relative(top, target)) {
				continue
			}
			targets = append(targets, c.nameOf(target))
			for parent := filepath.Dir(target); len(parent) > len(top); parent = filepath.Dir(parent) {
				if fileset.Exists(filepath.Join(parent, ".git")) {
					targets = append(targets, c.nameOf(parent))
				}
			}
		}
	}
	slices.Sort(targets)
	return slices.Compact(targets)
}

// checkNoKeys sets err if git tracks a private key, in PEM or in a kubeconfig.
func (c *checkout) checkNoKeys() {
	out := c.query("grep", "--cached", "--no-color", "--no-full-name", "--files-with-matches", "--extended-regexp",
		"-e", `-----BEGIN [A-Z ]*PRIVATE KEY-----`, "-e", `client-key-data"?: *"?[A-Za-z0-9+/]{40}`)
	if out == "" {
		return
	}
	names := strings.Split(strings.TrimSuffix(out, "\n"), "\n")
	command := "git -C " + printable.ShellWord(c.dir) + " rm --cached"
	for _, name := range names {
		command += " " + printable.ShellWord(name)
	}
	c.err = cmp.Or(c.err, fmt.Errorf("git tracks the private key %s; add it to %s, and run: %s\n"+
		"if a commit with a key has left this machine, also replace that key. `leasehold pki rotate` replaces the cluster's own",
		printable.Line(filepath.Join(c.dir, names[0])), ignoreFile, printable.Lines(command)))
}

// checkComplete sets err if the working tree hides what the index has. That would look like a removal or a revert.
func (c *checkout) checkComplete(paths []string) {
	for _, line := range c.lines(append([]string{"ls-files", "-v", "--stage", "--"}, paths...)...) {
		entry, name, _ := strings.Cut(line, "\t")
		fields := strings.Fields(entry) // status, mode, object and stage
		switch file := printable.Line(filepath.Join(c.dir, name)); {
		case fields[0] != "H":
			c.err = cmp.Or(c.err, fmt.Errorf("git does not compare %s with its last commit; finish any merge, and use a checkout that is not sparse", file))
		case fields[1] == "160000" && !c.submoduleIsAt(name, fields[2]):
			c.err = cmp.Or(c.err, fmt.Errorf("the git submodule %s is not checked out at its recorded commit\n"+
				"  - to use that commit, run: git -C %s submodule update --init --recursive -- %s\n"+
				"  - if you have changed the submodule on purpose, run: git -C %[2]s add -- %[3]s",
				file, printable.ShellWord(c.dir), printable.ShellWord(name)))
		}
	}
}

// submoduleIsAt reports whether a submodule has a commit checked out. By default, git pull leaves it where it was.
func (c *checkout) submoduleIsAt(name, commit string) bool {
	return fileset.Exists(filepath.Join(c.dir, name, ".git")) && c.run("-C", name, "rev-parse", "HEAD") == commit+"\n"
}

// addVersions sets Versions, Uncommitted and Dirty. A version includes how often its file has had that content, so that an earlier one does
// not stand in for an uncommitted revert.
func (c *checkout) addVersions(paths []string) {
	base, identity, times := "HEAD", []string{"log", "--no-show-signature", "--format=%at %ae %s"}, map[string]int{}
	_, noUpstream := runGit(c.dir, "rev-parse", "--verify", "@{upstream}")
	if noUpstream == nil && strings.Contains(c.run(append(identity, "HEAD..@{upstream}")...), c.run(append(identity, "-1")...)) {
		base = "@{upstream}" // HEAD amends a pushed commit, so Commits cannot tell them apart
	}
	list := func(command ...string) []string { return c.lines(slices.Concat(command, []string{"--"}, paths)...) }
	prefix := strings.TrimSuffix(c.run("rev-parse", "--show-prefix"), "\n")
	local := func(fromTop string) string { return relative("/"+prefix, "/"+fromTop) }
	add := func(name, blob string) {
		key := name + "\n" + strings.Trim(blob, "0\n") // a deleted file has zeros in the log, and no hash
		times[key]++
		c.history.Versions = append(c.history.Versions, shortDigest(fmt.Sprint(times[key], key)))
		// A file that exists may be ignored by now. One that matches a rule may have been untracked, and exist in another checkout.
		c.known[name] = !fileset.Exists(filepath.Join(c.dir, name)) && !matchesAny(dirRules, name)
	}
	for _, line := range list("log", "--no-show-signature", "--format=", "--raw", "--no-abbrev", "--no-renames", "--no-relative", base) {
		if change, name, ok := strings.Cut(line, "\t"); ok {
			add(local(name), strings.Fields(change)[3])
		}
	}
	committed := len(c.history.Versions)
	for _, name := range list("diff", "--name-only", "--no-renames", "--no-relative", "--ignore-submodules=none", base) {
		add(local(name), c.hash(local(name)))
	}
	untracked := list("ls-files", "--others", "--exclude-standard")
	for _, name := range untracked {
		add(name, c.hash(name))
	}
	c.history.Uncommitted = c.history.Versions[committed:]
	c.history.Dirty = len(c.history.Uncommitted) > 0
	for _, name := range slices.Concat(untracked, list("ls-files", "--recurse-submodules")) {
		c.known[name] = true
	}
}

// hash returns what the log will show for a file once it is committed. For a submodule with changes of its own, no log will.
func (c *checkout) hash(name string) string {
	info, err := os.Lstat(filepath.Join(c.dir, name))
	switch {
	case err != nil:
		return ""
	case info.Mode()&os.ModeSymlink != 0:
		target, _ := os.Readlink(filepath.Join(c.dir, name)) // without it, the version matches no commit
		return blobID([]byte(target))
	case info.IsDir():
		return c.run("-C", name, "rev-parse", "HEAD") + c.run("-C", name, "status", "--porcelain")
	}
	return c.run("hash-object", "--", name)
}

// blobID returns the name that git gives to the content of a file, by default.
func blobID(data []byte) string {
	return fmt.Sprintf("%x", sha1.Sum(fmt.Appendf(nil, "blob %d\x00%s", len(data), data)))
}

// addFirst sets First, from the commit that added the list of nodes.
func (c *checkout) addFirst() {
	commits := c.lines("log", "--no-show-signature", "--no-follow", "--format=%H", "--", siteFile)
	if len(commits) == 0 {
		return
	}
	blobs := map[string]string{}
	for _, line := range c.lines("ls-tree", "-r", commits[len(commits)-1], "--", configDir, siteFile, bundle.RevokedFile) {
		entry, name, _ := strings.Cut(line, "\t")
		blobs[name] = entry[strings.LastIndex(entry, " ")+1:]
	}
	c.history.First = sourceDigest(blobs)
}

// sourceOutsideGit returns what Git.First would be if the directory were committed now.
func (d *Dir) sourceOutsideGit() string {
	names, _ := d.Out.List(d.source()) // applySource reports an error
	for k, name := range names {
		names[k] = path.Join(configDir, name)
	}
	blobs := map[string]string{}
	for _, name := range append(names, siteFile, bundle.RevokedFile) {
		if data, err := d.Out.Read(filepath.Join(d.Place.Dir, name)); err == nil {
			blobs[name] = blobID(data)
		}
	}
	return sourceDigest(blobs)
}

// sourceDigest identifies the settings, without the files that stay out of git.
func sourceDigest(blobs map[string]string) string {
	maps.DeleteFunc(blobs, func(name, _ string) bool { return fileset.IsHidden(name) || matchesAny(dirRules, name) })
	return shortDigest(fmt.Sprint(blobs)) // fmt sorts maps
}

// gitFor returns the history for a node's bundle, nil outside git.
func (d builder) gitFor(node Node) (*bundle.Git, error) {
	c := d.git()
	if c.err != nil && !d.ignoresGitError {
		return nil, c.err
	}
	if c.history == nil || c.err != nil {
		return nil, nil
	}
	sources, err := d.sourceFiles(node)
	history, home := *c.history, d.cluster.home(node)
	sources[tokensFile] = cmp.Or(sources[tokensFile], d.source(tokensFile)) // even if it is missing, the host may have one
	for name, file := range sources {
		if c.known[c.nameOf(file)] {
			continue
		}
		if path.Ext(name) == ".env" {
			history.Unversioned = append(history.Unversioned, path.Join(bundle.ProxyDir, name))
		}
		history.Unversioned = append(history.Unversioned, home.Name(name))
	}
	for _, file := range []string{d.source(bundle.SettingsFile), d.source(node.ID, bundle.SettingsFile)} {
		if fileset.Exists(file) && !c.known[c.nameOf(file)] {
			history.Unversioned = append(history.Unversioned, home.Name(bundle.SettingsFile))
		}
	}
	slices.Sort(history.Unversioned)
	return &history, err
}

// leavesToHost reports whether bundles omit a node's key pair, because a checkout has its certificate without the matching key.
func (d *Dir) leavesToHost(base string) bool {
	if d.git().history == nil && d.git().err == nil {
		return false
	}
	files := ca.KeyPairAt(base)
	cert, _ := d.Out.Read(files.Cert)
	key, _ := d.Out.Read(files.Key)
	_, err := tls.X509KeyPair(cert, key)
	return err != nil
}
