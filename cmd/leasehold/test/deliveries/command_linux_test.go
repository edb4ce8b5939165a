package deliveries

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
)

// shell is where the operator types a command for a cluster.
type shell struct {
	cluster    *cluster
	dir        string   // the working directory
	pki        string   // the directory that the command is for
	kubeconfig string   // the value of KUBECONFIG
	env        []string // further variables
}

type result struct {
	ok     bool // the exit status is 0
	output string
}

// shellFor returns a shell whose KUBECONFIG and working directory often belong to the other cluster.
func (s *sequence) shellFor(c *cluster) shell {
	sh := shell{cluster: c, dir: c.name, pki: c.pki(), kubeconfig: s.other(c).admin.path}
	if s.oneIn(3) {
		sh.kubeconfig = c.admin.path
	}
	if s.oneIn(3) {
		sh.dir = s.other(c).name
	}
	return sh
}

// relative returns how the operator names a path.
func (sh shell) relative(path string) string {
	relative, _ := filepath.Rel(sh.dir, path) // both are relative to the root
	return relative
}

// accepted runs a command that must succeed.
func (s *sequence) accepted(sh shell, args ...string) result {
	s.t.Helper()
	r := s.attempt(sh, args...)
	if !r.ok {
		s.fail("a valid command was refused")
	}
	return r
}

// refused runs a command that must fail, for a reason.
func (s *sequence) refused(reason string, sh shell, args ...string) {
	s.t.Helper()
	r := s.attempt(sh, args...)
	if r.ok {
		s.fail("the command was accepted, although %s", reason)
	}
}

// attempt runs a command that changes nothing if it fails.
func (s *sequence) attempt(sh shell, args ...string) result {
	s.t.Helper()
	r, changed := s.run(sh, args...)
	if !r.ok && len(changed) > 0 {
		s.fail("a refused command changed %v", changed)
	}
	return r
}

// run runs leasehold, and checks that the other cluster's files stay the same. It returns the files that have changed.
func (s *sequence) run(sh shell, args ...string) (r result, changed []string) {
	s.t.Helper()
	if dir := sh.relative(sh.pki); dir != "pki" && !slices.Contains(args, "--dir") {
		args = append(slices.Clone(args), "--dir", dir)
	}
	ctx, cancel := context.WithTimeout(s.t.Context(), 5*time.Minute)
	defer cancel()
	command := exec.CommandContext(ctx, "leasehold", args...)
	command.Dir = sh.dir
	command.Env = slices.Concat(os.Environ(), sh.env, []string{"KUBECONFIG=" + filepath.Join(s.root, sh.kubeconfig)})

	before := s.digests()
	out, err := command.CombinedOutput()
	if _, exited := errors.AsType[*exec.ExitError](err); !exited {
		require.NoError(s.t, err)
	}
	s.awaitSessions()
	s.commands++
	s.transcript = append(s.transcript, fmt.Sprintf("[%d] %s$ KUBECONFIG=%s leasehold %s",
		s.commands, sh.dir, sh.relative(sh.kubeconfig), strings.Join(args, " ")))
	for line := range strings.Lines(fmt.Sprint(string(out), command.ProcessState)) {
		s.transcript = append(s.transcript, "        "+strings.TrimSuffix(line, "\n"))
	}
	if ctx.Err() != nil {
		s.fail("the command did not exit")
	}
	changed = differences(before, s.digests())
	other := s.other(sh.cluster)
	if foreign := filter(changed, other.owns); len(foreign) > 0 {
		s.fail("a command for %s changed files of %s: %v", sh.cluster.name, other.name, foreign)
	}
	return result{ok: err == nil, output: string(out)}, changed
}

// owns reports whether a file is in the pki directory, is on a host, or is that of a client with access.
func (c *cluster) owns(path string) bool {
	isOnHost := func(h *host) bool { return strings.HasPrefix(path, h.home()+"/") }
	isFileOf := func(cl *client) bool { return cl.path == path && len(valid(cl.certificates)) > 0 }
	return strings.HasPrefix(path, c.pki()+"/") ||
		slices.ContainsFunc(c.hosts, isOnHost) ||
		slices.ContainsFunc(c.allClients(), isFileOf)
}

// writtenByNodes are the names of the files and directories that change without a command.
var writtenByNodes = []string{"data", "backups", "log", "pid"}

// digests returns a hash of each file of the operator and the hosts.
func (s *sequence) digests() map[string][sha256.Size]byte {
	all := map[string][sha256.Size]byte{}
	visit := func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case slices.Contains(writtenByNodes, entry.Name()) && entry.IsDir():
			return filepath.SkipDir
		case slices.Contains(writtenByNodes, entry.Name()) || !entry.Type().IsRegular():
			return nil
		}
		data, err := os.ReadFile(path)
		all[path] = sha256.Sum256(data)
		return err
	}
	for _, dir := range []string{s.clusters[0].name, s.clusters[1].name, "hosts", colleagueDir} {
		if exists(dir) {
			require.NoError(s.t, filepath.WalkDir(dir, visit))
		}
	}
	return all
}

func differences(before, after map[string][sha256.Size]byte) []string {
	paths := slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(after))
	slices.Sort(paths)
	return filter(slices.Compact(paths), func(path string) bool { return before[path] != after[path] })
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
