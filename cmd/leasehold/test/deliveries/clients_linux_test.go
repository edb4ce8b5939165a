package deliveries

import (
	"os"
	"path/filepath"
	"slices"

	"github.com/stretchr/testify/require"
)

// The steps that issue, hand over, renew and revoke certificates. There are few names, so that they often collide.

var (
	users      = []string{"web", "ops"}
	namespaces = []string{"default", "team"}
	leases     = []string{"backup", "job"}
)

// pickAccess returns permissions in a namespace, and the flags that grant them.
func (s *sequence) pickAccess(namespace string) (granted access, flags []string) {
	if s.oneIn(3) {
		return access{everything}, []string{"--group", "system:masters"}
	}
	for _, lease := range pick(s, [][]string{leases, leases[:1], leases[1:]}) {
		granted = append(granted, namespace+"/"+lease)
		flags = append(flags, "--lock", lease)
	}
	return granted, flags
}

// kubeconfigArgs returns the command for a client's file. Like an operator, it omits --out if it can.
func kubeconfigArgs(sh shell, cl *client, flags ...string) []string {
	args := append([]string{"kubeconfig", "--user", cl.user}, flags...)
	if out := sh.relative(cl.path); out != cl.user+".kubeconfig" {
		args = append(args, "--out", out)
	}
	return args
}

func (s *sequence) newClient(c *cluster) bool {
	cl := &client{user: pick(s, users), namespace: pick(s, namespaces)}
	cl.path = filepath.Join(c.name, cl.user+pick(s, []string{"", "", "-2"})+".kubeconfig")
	if s.other(c).owns(cl.path) {
		return false
	}
	granted, flags := s.pickAccess(cl.namespace)
	cl.access = granted
	sh := s.shellFor(c)
	args := kubeconfigArgs(sh, cl, append(flags, "-n", cl.namespace)...)
	hasPath := func(cert *certificate) bool { return cert.path == cl.path }
	if exists(cl.path) || slices.ContainsFunc(valid(c.certificates), hasPath) {
		s.refused("another client has a file of that name", sh, args...)
		return true
	}
	r := s.accepted(sh, args...)
	s.claimPath(cl, cl.path)
	c.clients = append(c.clients, cl)
	s.readFiles(sh, r)
	s.give(cl)
	return true
}

func (s *sequence) renewClient(c *cluster) bool {
	if len(c.clients) == 0 {
		return false
	}
	cl, sh := pick(s, c.clients), s.shellFor(c)
	args := kubeconfigArgs(sh, cl, "--force")
	if cl.newest().revoked {
		s.refused("the certificate is revoked", sh, args...)
		return true
	}
	s.readFiles(sh, s.accepted(sh, args...))
	return true
}

// changePermissions replaces those of a client. Its earlier certificates must not keep any that the new one lacks.
func (s *sequence) changePermissions(c *cluster) bool {
	if len(c.clients) == 0 {
		return false
	}
	cl, sh := pick(s, c.clients), s.shellFor(c)
	granted, flags := s.pickAccess(cl.namespace)
	r := s.accepted(sh, kubeconfigArgs(sh, cl, append(flags, "--force")...)...)
	for _, cert := range cl.certificates {
		if granted.includes(cert.access) {
			cert.regained = cert.narrowed && !cert.withdrawn
		} else if !cert.revoked || cert.regained {
			revoke(cert)
			cert.narrowed = true
		}
	}
	cl.access = granted
	s.readFile(c, cl, true)
	s.readFiles(sh, r)
	return true
}

func (s *sequence) changeNamespace(c *cluster) bool {
	active := filter(c.clients, func(cl *client) bool { return !cl.newest().revoked })
	if len(active) == 0 {
		return false
	}
	cl, sh := pick(s, active), s.shellFor(c)
	namespace := pick(s, filter(namespaces, func(namespace string) bool { return namespace != cl.namespace }))
	args := kubeconfigArgs(sh, cl, "--force", "-n", namespace, "--lock", pick(s, leases))
	s.refused("the file's client uses another namespace", sh, args...)
	return true
}

func (s *sequence) handOver(c *cluster) bool {
	present := filter(c.clients, func(cl *client) bool { return exists(cl.path) })
	if len(present) == 0 {
		return false
	}
	s.give(pick(s, present))
	return true
}

// give copies or moves a file to its client.
func (s *sequence) give(cl *client) {
	cl.copy = s.parse(cl.path)
	if s.oneIn(2) {
		s.note("%s is copied to its client", cl.path)
		return
	}
	s.note("%s is moved to its client", cl.path)
	require.NoError(s.t, os.Remove(cl.path))
}

// updateClients gives every client its current file. One whose file is missing has it already.
func (s *sequence) updateClients(c *cluster) {
	for _, cl := range c.clients {
		if exists(cl.path) {
			s.give(cl)
		}
	}
}

func (s *sequence) revokeUser(c *cluster) bool {
	user, sh := pick(s, users), s.shellFor(c)
	own := c.certificatesOf(user)
	if len(own) == 0 {
		s.refused("the user has no certificate", sh, "pki", "revoke", "--user", user)
		return true
	}
	revoke(own...)
	s.readFiles(sh, s.accepted(sh, "pki", "revoke", "--user", user))
	return true
}

func (s *sequence) revokeOlder(c *cluster) bool {
	user, sh := pick(s, users), s.shellFor(c)
	own := c.certificatesOf(user)
	last := len(own) - 1
	if last < 1 || own[last].command == own[last-1].command { // then either may be the newest
		return false
	}
	revoke(own[:last]...)
	s.readFiles(sh, s.accepted(sh, "pki", "revoke", "--user", user, "--keep-newest"))
	return true
}

func (s *sequence) revokeFingerprint(c *cluster) bool {
	if len(c.clients) == 0 {
		return false
	}
	cert, sh := pick(s, pick(s, c.clients).certificates), s.shellFor(c)
	revoke(cert)
	s.readFiles(sh, s.accepted(sh, "pki", "revoke", cert.fingerprint))
	return true
}

// revokeFile must end the access of every copy of a file. It may refuse only if the user has further certificates.
func (s *sequence) revokeFile(c *cluster) bool {
	present := filter(c.clients, func(cl *client) bool { return exists(cl.path) })
	if len(present) == 0 {
		return false
	}
	cl, sh := pick(s, present), s.shellFor(c)
	r := s.attempt(sh, "pki", "revoke", sh.relative(cl.path))
	isFurther := func(cert *certificate) bool { return cert != cl.newest() }
	if r.ok {
		revoke(cl.certificates...)
	} else if !slices.ContainsFunc(valid(c.certificatesOf(cl.user)), isFurther) {
		s.fail("the revocation of a user's only certificate was refused")
	}
	s.readFiles(sh, r)
	return true
}

func (s *sequence) renewNodes(c *cluster) bool {
	sh := s.shellFor(c)
	s.readFiles(sh, s.accepted(sh, "pki", "renew"))
	return true
}

func (s *sequence) renewClients(c *cluster) bool {
	sh := s.shellFor(c)
	s.readFiles(sh, s.accepted(sh, "pki", "renew", "--clients"))
	return true
}
