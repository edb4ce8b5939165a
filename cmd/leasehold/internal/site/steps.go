package site

import (
	"fmt"
	"strings"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/printable"
)

// plan is what remains to do once the files are written.
type plan struct {
	*Dir
	steps   []step   // for standard output
	spent   []string // bundles that deliver.sh installs and deletes; without any, there is no such script
	adopts  bool     // the steps create the bundles by an adoption
	members bool     // the steps add or remove a node
}

// step is one of the types below. Only render turns steps into shell.
type step interface{ isStep() }

type (
	// comment must have no quotes, lone brackets or operators: an interactive zsh does not take it for a comment.
	comment string
	// localCommand runs in the working directory.
	localCommand string
	// copyToHost copies a node's bundle of a kind to its host.
	copyToHost struct {
		node Node
		kind string
	}
	// onHost runs a command on a node's host.
	onHost struct {
		node    Node
		command string
	}
	// onHostAfter does the same if a local command succeeds.
	onHostAfter struct {
		condition string
		node      Node
		command   string
	}
	// fetchExport copies a host's configuration to the working directory, or skips a host that fails.
	fetchExport struct{ node Node }
	// deliverToHosts tries every installation, and then fails if one has failed.
	deliverToHosts []installation
	// updateMember skips a host that cannot be reached, and fails if the command does.
	updateMember installation
)

// installation copies a node's bundle of a kind to its host, and runs a command there.
type installation struct {
	node          Node
	kind, command string
}

func (comment) isStep()        {}
func (localCommand) isStep()   {}
func (copyToHost) isStep()     {}
func (onHost) isStep()         {}
func (onHostAfter) isStep()    {}
func (fetchExport) isStep()    {}
func (deliverToHosts) isStep() {}
func (updateMember) isStep()   {}

func (p *plan) add(s step) { p.steps = append(p.steps, s) }

func (p *plan) comment(format string, args ...any) { p.add(comment(fmt.Sprintf(format, args...))) }

func (p *plan) run(format string, args ...any) { p.add(localCommand(fmt.Sprintf(format, args...))) }

func (p *plan) lines() []string { return render(p.cluster, p.steps) }

// render returns the steps as lines of a shell script.
func render(c *Cluster, steps []step) (lines []string) {
	line := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	for _, s := range steps {
		switch s := s.(type) {
		case comment:
			line("# %s", s)
		case localCommand:
			line("%s", s)
		case copyToHost:
			line("%s", s.node.copyCommand(s.kind))
		case onHost:
			line("%s", c.on(s.node, s.command))
		case onHostAfter:
			line("%s >/dev/null && %s", s.condition, c.on(s.node, s.command))
		case fetchExport:
			file, export := s.node.fileName(hostExport), "sudo leasehold config export"
			if c.NoPackage && s.node.ID == "" { // a replaced node may have left its directory
				export = fmt.Sprintf(`leasehold config export "$(dirname "$(grep -lwF "%s" $(ls -t leasehold-*/serve.yaml) </dev/null | head -n 1)")"`, s.node.URL())
			} else if c.NoPackage {
				export = "leasehold config export " + string(c.home(s.node))
			}
			fetch := c.on(s.node, fmt.Sprintf("(umask 077 && %s >%s.tmp)", export, file))
			if c.local(s.node) {
				fetch += fmt.Sprintf(" && mv %s.tmp %[1]s", file)
			} else {
				fetch += fmt.Sprintf(" && scp %s%s.tmp %[2]s && %s", s.node.scpHome(), file, c.on(s.node, "rm "+file+".tmp"))
			}
			line(`%s || echo "skipped %s"`, fetch, s.node.API.host)
		case deliverToHosts:
			line("missed=")
			for _, one := range s {
				install := c.on(one.node, one.command)
				if !c.local(one.node) {
					install = one.node.copyCommand(one.kind) + " && " + install
				}
				line(`%s || missed="$missed %s"`, install, one.node.ID)
			}
			line(`test -z "$missed" || { echo "NOT UPDATED:$missed. Fix the errors above, and repeat these steps."; false; }`)
		case updateMember:
			install := c.on(s.node, s.command)
			if !c.local(s.node) {
				install = fmt.Sprintf(`if %s; then %s; else echo "NOT UPDATED: %s. Unless it is lost, run leasehold config bundle when it is back."; fi`,
					s.node.copyCommand(s.kind), install, s.node.ID)
			}
			line("%s", install)
		}
	}
	return lines
}

// on returns the step that runs a command on a node's host.
func (s *Cluster) on(node Node, command string) string {
	switch {
	case s.local(node):
		return command
	case s.NoPackage:
		return fmt.Sprintf("ssh -n %s %s", node.login(node.API.host), printable.ShellWord(command))
	}
	return fmt.Sprintf("ssh -t %s %s", node.login(node.API.host), printable.ShellWord(command)) // sudo may ask for a password
}

// local reports whether a node's steps run in the working directory, without ssh.
func (s *Cluster) local(node Node) bool { return s.NoPackage && node.API.loopback() }

func (n Node) copyCommand(kind string) string {
	return "scp " + n.fileName(kind) + " " + n.scpHome()
}

func (n Node) scpHome() string {
	host := n.API.host
	if strings.Contains(host, ":") {
		host = "[" + host + "]"
	}
	return printable.ShellWord(n.login(host) + ":")
}
