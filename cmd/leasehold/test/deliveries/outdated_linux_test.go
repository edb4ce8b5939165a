package deliveries

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/stretchr/testify/require"
)

// The steps of a colleague who has an outdated copy of the working directory.

const colleagueDir = "colleague"

// saveCopy gives the colleague a copy after the first delivery, and sometimes a newer one.
func (s *sequence) saveCopy(c *cluster) {
	if c.saved != nil && c.saved.outdated && !s.oneIn(4) {
		return
	}
	c.saved = &savedCopy{dir: fmt.Sprint("saved-", s.commands), wanted: c.wanted()}
	for _, cl := range c.clients {
		c.saved.clients = append(c.saved.clients, *cl)
	}
	s.copyDir(c.name, c.saved.dir)
	s.note("a colleague copies %s to %s", c.name, c.saved.dir)
}

// useOutdatedCopy tries some commands and a delivery. Each use starts with the saved files, and discards its results.
func (s *sequence) useOutdatedCopy(c *cluster) bool {
	if c.saved == nil || !c.saved.outdated {
		return false
	}
	sh := s.shellFor(c)
	sh.dir = filepath.Join(colleagueDir, c.saved.dir)
	sh.pki = filepath.Join(sh.dir, "pki")
	require.NoError(s.t, os.MkdirAll(colleagueDir, 0o755))
	s.copyDir(c.saved.dir, sh.dir)

	for _, cl := range c.saved.clients {
		cl.path = filepath.Join(sh.dir, filepath.Base(cl.path))
		s.attempt(sh, kubeconfigArgs(sh, &cl, "--force")...)
	}
	switch s.random.IntN(4) {
	case 0:
		s.attempt(sh, "init", "--join", pick(s, c.freeHosts()).api)
	case 1:
		s.attempt(sh, "init", "--remove", pick(s, c.saved.wanted).id)
	case 2:
		s.attempt(sh, "pki", "renew")
	}
	s.checkNothingIsReissued(c, sh.dir)

	r, _ := s.run(sh, "config", "deliver")
	if r.ok {
		s.fail("a delivery from an outdated directory succeeded")
	}
	for _, each := range s.clusters {
		s.checkMembersAreUnchanged(each)
	}
	s.checkAccess(c)
	require.NoError(s.t, os.RemoveAll(colleagueDir))
	return true
}

// checkNothingIsReissued checks that no new certificate in a directory gives its user access that was withdrawn.
func (s *sequence) checkNothingIsReissued(c *cluster, dir string) {
	for _, path := range s.kubeconfigsIn(dir) {
		file := s.parse(path)
		if c.find(file.fingerprint) != nil || s.other(c).find(file.fingerprint) != nil {
			continue
		}
		got := s.askAccess(c, s.runningMembers(c)[0], file.pair)
		remains := func(cert *certificate) bool { return !cert.withdrawn && cert.access.includes(got) }
		if len(got) > 0 && !slices.ContainsFunc(c.certificatesOf(file.pair.Leaf.Subject.CommonName), remains) {
			s.fail("an outdated directory issued %s with the access %v, which was withdrawn", path, got)
		}
	}
}

// copyDir keeps the modes and times of the files.
func (s *sequence) copyDir(from, to string) {
	out, err := exec.Command("cp", "-a", from, to).CombinedOutput()
	require.NoError(s.t, err, "%s", out)
}
