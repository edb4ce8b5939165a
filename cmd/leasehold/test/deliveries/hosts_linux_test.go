package deliveries

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/stretchr/testify/require"
)

// The steps that take hosts down and bring them back.

// hostFails makes ssh fail for a host. If the cluster can spare the host's node, that usually crashes too.
func (s *sequence) hostFails(c *cluster) bool {
	if len(c.downHosts()) > 0 {
		return false
	}
	h := pick(s, filter(c.nodes, func(n *node) bool { return n.member || n.wanted })).host
	h.unreachable = true
	require.NoError(s.t, os.WriteFile(downMarker(h.home()), nil, 0o644))
	if len(c.members()) < 3 || s.oneIn(4) {
		s.note("ssh cannot reach %s", h.address)
		return true
	}
	s.note("%s crashes", h.address)
	h.peers = c.members()
	for _, n := range c.nodes {
		if pid := n.pid(); n.host == h && pid != 0 {
			h.crashed = append(h.crashed, n)
			_ = syscall.Kill(pid, syscall.SIGKILL) // a removed node may have exited by itself
		}
	}
	s.awaitStableMembers(c)
	s.reactToCrash(c, h)
	return true
}

// reactToCrash delivers while a member is dead, and usually replaces it first.
func (s *sequence) reactToCrash(c *cluster, h *host) {
	for _, n := range c.wanted() {
		if n.host == h && !s.oneIn(3) {
			s.changeMembers(c, pick(s, c.freeHosts()), n)
		}
	}
	s.deliver(c)
}

// hostsReturn also starts the nodes that were removed meanwhile, as a host's boot would. If all members that such a node knows have
// left too, it cannot learn of its removal and would keep its ports, so the operator stops it.
func (s *sequence) hostsReturn(c *cluster) bool {
	down := c.downHosts()
	for _, h := range down {
		s.note("%s is back", h.address)
		require.NoError(s.t, os.Remove(downMarker(h.home())))
		if slices.ContainsFunc(h.peers, func(n *node) bool { return n.member }) {
			for _, n := range h.crashed {
				s.start(n)
			}
		}
		h.unreachable, h.crashed = false, nil
		s.awaitStableMembers(c)
	}
	return len(down) > 0
}

func (s *sequence) start(n *node) {
	const script = `leasehold serve --config "$0/serve.yaml" --pid-file "$0/pid" >>"$0/log" 2>&1 &`
	command := exec.Command("sh", "-c", script, filepath.Base(n.dir()))
	command.Dir = n.host.home()
	require.NoError(s.t, command.Run())
	s.await(func() error {
		if n.member && n.pid() == 0 {
			return fmt.Errorf("%v does not start", n)
		}
		return nil
	})
}

// pid returns 0 unless the node is running. The process namespace has only the processes of this sequence.
func (n *node) pid() int {
	text, _ := os.ReadFile(filepath.Join(n.dir(), "pid")) // a node that never ran has none
	pid, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	commandLine, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	if !strings.Contains(string(commandLine), filepath.Base(n.dir())+"/") {
		return 0
	}
	return pid
}

func (s *sequence) runningMembers(c *cluster) []*node {
	return filter(c.members(), func(n *node) bool { return !slices.Contains(n.host.crashed, n) })
}

func downMarker(home string) string { return home + ".down" }
