package deliveries

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"
)

// The steps that run leasehold init.

const (
	hostsPerCluster = 7
	mostWanted      = 4 // more nodes would only cost time
)

// newCluster creates the directories of a cluster whose hosts follow 192.0.2.base.
func (s *sequence) newCluster(name string, base int) *cluster {
	c := &cluster{name: name}
	c.admin = &client{user: "admin", namespace: "default", access: access{everything}}
	c.admin.path = filepath.Join(name, "admin.kubeconfig")
	require.NoError(s.t, os.Mkdir(name, 0o755))
	for k := range hostsPerCluster {
		h := &host{address: fmt.Sprint("192.0.2.", base+k+1)}
		h.api = fmt.Sprint(h.address, ":", 7000+base+k+1)
		require.NoError(s.t, os.MkdirAll(h.home(), 0o755))
		c.hosts = append(c.hosts, h)
	}
	return c
}

func (s *sequence) initialize(c *cluster, size int) {
	args := []string{"init", "--no-package"}
	for _, h := range c.hosts[:size] {
		c.addNode(h)
		args = append(args, h.api)
	}
	sh := s.shellFor(c)
	sh.dir = c.name
	s.readFiles(sh, s.accepted(sh, args...))
}

func (s *sequence) join(c *cluster) bool {
	if len(c.wanted()) >= mostWanted {
		return false
	}
	s.changeMembers(c, pick(s, c.freeHosts()), nil)
	return true
}

func (s *sequence) replaceOnNewHost(c *cluster) bool {
	s.changeMembers(c, pick(s, c.freeHosts()), pick(s, c.wanted()))
	return true
}

func (s *sequence) replaceOnSameHost(c *cluster) bool {
	if len(c.wanted()) == 1 {
		return false
	}
	former := pick(s, c.wanted())
	s.changeMembers(c, former.host, former)
	return true
}

// replaceAll moves the cluster to hosts that no client's file names.
func (s *sequence) replaceAll(c *cluster) bool {
	wanted, free := c.wanted(), c.freeHosts()
	if len(wanted) > len(free) {
		return false
	}
	for k, former := range wanted {
		s.changeMembers(c, free[k], former)
	}
	return true
}

func (s *sequence) remove(c *cluster) bool {
	if len(c.wanted()) == 1 {
		return false
	}
	s.changeMembers(c, nil, pick(s, c.wanted()))
	return true
}

var printedUndo = regexp.MustCompile(`to undo this.*: leasehold (init .*)`)

// changeMembers adds a node on a host, and retires a node. Either may be nil.
func (s *sequence) changeMembers(c *cluster, h *host, former *node) {
	var u undo
	args := []string{"init"}
	if h != nil {
		u.remove = []*node{c.addNode(h)}
		args = append(args, "--join", h.api)
	}
	if former != nil {
		former.wanted = false
		u.keeps = []*node{former}
		flag := "--replace"
		if h == nil {
			flag = "--remove"
		}
		args = append(args, flag, pick(s, []string{former.id, former.host.address}))
	}
	u.shell = s.shellFor(c)
	r := s.accepted(u.shell, args...)
	s.readFiles(u.shell, r)
	printed := printedUndo.FindStringSubmatch(r.output)
	if printed == nil {
		s.fail("init printed no command that undoes the change")
	}
	u.args = strings.Fields(printed[1])
	c.undos = append(c.undos, u)
}

// undo runs the command that the latest change has printed.
func (s *sequence) undo(c *cluster) bool {
	if len(c.undos) == 0 {
		return false
	}
	u := c.undos[len(c.undos)-1]
	c.undos = c.undos[:len(c.undos)-1]
	for _, n := range u.remove {
		n.wanted = false
	}
	for _, n := range u.keeps {
		n.wanted = true
	}
	s.readFiles(u.shell, s.accepted(u.shell, u.args...))
	return true
}

func (s *sequence) mistakenMemberChange(c *cluster) bool {
	sh := s.shellFor(c)
	switch s.random.IntN(3) {
	case 0:
		s.refused("the host has a node", sh, "init", "--join", pick(s, c.wanted()).host.api)
	case 1:
		s.refused("the host belongs to the other cluster", sh, "init", "--remove", s.other(c).hosts[0].address)
	case 2:
		args := []string{"init"}
		for _, n := range slices.Backward(c.wanted()) {
			args = append(args, "--remove", n.id)
		}
		s.refused("no node would remain", sh, args...)
	}
	return true
}
