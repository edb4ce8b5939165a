package pkidir

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/cmd/internal/printable"
)

// plan is what remains to do once the files are written.
type plan struct {
	*Dir
	steps []step   // for standard output
	spent []string // bundles that deliver.sh installs and deletes; without any, there is no such script
	// memberScript is the second copy of the script, if the steps add or remove a node.
	memberScript string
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
	// fetchExport copies a host's configuration to the working directory, or skips a host that fails.
	fetchExport struct{ node Node }
	// deliverToHosts runs config deliver.
	deliverToHosts struct {
		dirFlag, only, remove string
		add, bundles          []string
	}
	// previewOnly ends a script with its delivery, if the arguments ask for no change.
	previewOnly deliverToHosts
)

func (comment) isStep()        {}
func (localCommand) isStep()   {}
func (copyToHost) isStep()     {}
func (onHost) isStep()         {}
func (fetchExport) isStep()    {}
func (deliverToHosts) isStep() {}
func (previewOnly) isStep()    {}

func (p *plan) add(s step) { p.steps = append(p.steps, s) }

func (p *plan) comment(format string, args ...any) { p.add(comment(fmt.Sprintf(format, args...))) }

func (p *plan) run(format string, args ...any) { p.add(localCommand(fmt.Sprintf(format, args...))) }

func (p *plan) lines() []string { return render(p.cluster, p.steps, "") }

// render returns the steps as lines of a shell script. config deliver gets the further arguments.
func render(c *Cluster, steps []step, arguments string) (lines []string) {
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
		case fetchExport:
			file, export := s.node.fileName(hostExport), "sudo leasehold config export"
			if c.NoPackage && s.node.ID == "" { // a replaced node may have left its directory
				export = fmt.Sprintf(`leasehold config export "$(dirname "$(grep -lwF "%s" $(ls -t leasehold-*/serve.yaml) </dev/null | head -n 1)")"`, s.node.URL())
			} else if c.NoPackage {
				export = "leasehold config export " + string(c.home(s.node))
			}
			fetch := fmt.Sprintf("(umask 077 && %s >%s.tmp)", export, file)
			if c.local(s.node) {
				fetch += fmt.Sprintf(" && mv %s.tmp %[1]s", file)
			} else { // with ssh -t, Ctrl-C reaches only the host, and ssh would exit with 255 as for a host that is down
				fetch = c.on(s.node, "sh -c "+printable.ShellWord(`trap "exit 130" INT; `+fetch), connectTimeout) +
					fmt.Sprintf(" && scp %s %s%s.tmp %[3]s && %s", connectTimeout, s.node.scpHome(), file, c.on(s.node, "rm "+file+".tmp", connectTimeout))
			}
			line(`%s || if test $? = 130; then (exit 130); else echo "skipped %s"; fi`, fetch, s.node.API.host)
		case deliverToHosts:
			line("%s", s.command(arguments))
		case previewOnly:
			line(`for argument; do case $argument in --dry-run | --dry-run=[1tT]* | -h | --help*) exec %s;; esac; done`, deliverToHosts(s).command(arguments))
		}
	}
	return lines
}

const connectTimeout = "-o ConnectTimeout=10"

func (s deliverToHosts) command(arguments string) string {
	command := "leasehold config deliver" + s.dirFlag
	if s.only != "" {
		command += " --only " + s.only
	}
	if s.remove != "" {
		command += " --remove " + s.remove
	}
	for _, id := range s.add {
		command += " --add " + id
	}
	return command + " " + strings.Join(s.bundles, " ") + arguments
}

// on returns the step that runs a command on a node's host.
func (s *Cluster) on(node Node, command string, options ...string) string {
	if s.local(node) {
		return command
	}
	terminal := "-t" // sudo may ask for a password
	if s.NoPackage {
		terminal = "-n"
	}
	return strings.Join(slices.Concat([]string{"ssh", terminal}, options, []string{node.login(node.API.host), printable.ShellWord(command)}), " ")
}

// local reports whether a node's steps run in the working directory, without ssh.
func (s *Cluster) local(node Node) bool { return s.NoPackage && node.API.loopback() }

func (n Node) copyCommand(kind string) string {
	return "scp " + n.fileName(kind) + " " + n.scpHome()
}

func (n Node) scpHome() string { return printable.ShellWord(n.home()) }

// home returns the home directory on the node's host, as scp takes it.
func (n Node) home() string {
	host := n.API.host
	if strings.Contains(host, ":") {
		host = "[" + host + "]"
	}
	return n.login(host) + ":"
}
