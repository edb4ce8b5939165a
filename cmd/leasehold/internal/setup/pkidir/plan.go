package pkidir

import (
	"fmt"
	"strings"

	"github.com/leasehold/leasehold/cmd/internal/printable"
)

// plan is what a command tells the user to do next, as lines for a shell. Nothing saves or reads them.
type plan struct {
	*Dir
	lines         []string
	needsDelivery bool // the hosts lack a change of this command
}

// comment must have no quotes, lone brackets or operators: an interactive zsh does not take it for a comment.
func (p *plan) comment(format string, args ...any) { p.run("# "+format, args...) }

func (p *plan) run(format string, args ...any) {
	p.lines = append(p.lines, fmt.Sprintf(format, args...))
}

// runOn adds a command for a node's host.
func (p *plan) runOn(node Node, command string) {
	if p.cluster.local(node) {
		p.run("%s", command)
		return
	}
	terminal := "-t" // sudo may ask for a password
	if p.cluster.NoPackage {
		terminal = "-n"
	}
	p.run("ssh %s %s %s", terminal, node.login(node.API.host), printable.ShellWord(command))
}

// copyTo adds the command that copies a file to a node's host, unless that is this machine.
func (p *plan) copyTo(node Node, file string) {
	if !p.cluster.local(node) {
		p.run("scp %s %s", file, printable.ShellWord(node.home()))
	}
}

// deliver asks the user for a delivery. For hosts without ssh, it adds a bundle for each node.
func (p *plan) deliver(kind string) error {
	p.askForDelivery()
	return p.addUpdates(kind, p.cluster.Nodes)
}

func (p *plan) askForDelivery() {
	p.needsDelivery = true
	p.run("%s", p.deliverCommand())
}

// addUpdates adds the bundles for configured hosts, or else requests the adoption of their settings.
func (p *plan) addUpdates(kind string, nodes []Node) error {
	switch {
	case !p.adopted():
		p.note("--dir has no copy of the hosts' configuration yet, so `leasehold config deliver` will first import it from the hosts. Each host needs the same version of leasehold as this machine")
		if !p.Out.Has(p.pendingPath(pendingAdoption)) {
			p.request(pendingAdoption, "")
		}
		return nil
	case p.git().err != nil: // that must not prevent a revocation; the delivery reports it
		p.removeBundles(nodes, kind)
		return nil
	}
	return p.bundles().addBundles(kind, nodes...)
}

// local reports whether a node runs in the working directory, and needs no ssh.
func (s *Cluster) local(node Node) bool { return s.NoPackage && node.API.loopback() }

// home returns the home directory on the node's host, as scp takes it.
func (n Node) home() string {
	host := n.API.host
	if strings.Contains(host, ":") {
		host = "[" + host + "]"
	}
	return n.login(host) + ":"
}
