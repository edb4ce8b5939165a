package site

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/fileset"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/printable"
)

// deliver adds a bundle for each node, and the steps that install them. The steps try every host before they fail, so that a host that is
// down does not keep a revocation from the others.
func (p *plan) deliver(kind string) error {
	if err := p.addUpdates(kind, p.cluster.Nodes); err != nil {
		return err
	}
	p.addDeliverySteps(kind)
	return nil
}

// addUpdates adds the bundles for configured hosts, or else the steps that adopt their settings and create the bundles.
func (p *plan) addUpdates(kind string, nodes []Node) error {
	if p.adopted() {
		return p.bundles().addBundles(kind, nodes...)
	}
	p.note("the settings are still only on the hosts, so the steps adopt them first; each host needs this version of leasehold for that")
	p.addAdoptionSteps(nodes, "")
	return nil
}

func (p *plan) addAdoptionSteps(nodes []Node, preferred string) {
	p.adopts = true
	p.comment("Copy the settings of each host to this machine, and adopt them.")
	p.run("find . -maxdepth 1 -name '*%s' -delete", hostExport)
	for _, node := range nodes {
		p.add(fetchExport{node})
	}
	prefer := ""
	if preferred != "" {
		prefer = " --prefer " + printable.ShellWord(preferred)
	}
	p.run("leasehold config adopt%s%s ./*%s", p.dirFlag(), prefer, hostExport)
	p.run("rm ./*%s", hostExport)
}

func (p *plan) addDeliverySteps(kind string) {
	p.addRetiredCheck(false)
	p.comment("Install each bundle on its host. The output says if a restart is needed.")
	var all deliverToHosts
	for _, node := range p.cluster.Nodes {
		install := p.installCommand(node, kind)
		if kind == renewedBundle && p.hasEtcdPort(node) {
			install += " && " + copyEtcdClient
		}
		all = append(all, installation{node, kind, install})
	}
	p.add(all)
	p.run("%s", p.statusCommand())
}

// addMemberSteps updates the hosts that stay in the cluster. A host with local edits stops the steps before a new node starts without
// those edits. A host that cannot be reached does not, because it may be lost too.
func (p *plan) addMemberSteps(members []Node, removes bool) {
	p.members = true
	p.addRetiredCheck(removes)
	p.comment("Update the other hosts. Their nodes and proxies reload the files.")
	for _, node := range members {
		p.add(updateMember{node, updateBundle, p.installCommand(node, updateBundle)})
	}
}

// installCommand returns the command that installs a bundle on a node's host, and marks the bundle as spent.
func (p *plan) installCommand(node Node, kind string) string {
	file, command := node.fileName(kind), "leasehold config install "
	p.spent = append(p.spent, file)
	if kind == renewedBundle && !p.adopted() { // it replaces only certificates, and the host may run v0.4.0
		if command = "tar -C /etc -xf "; p.cluster.NoPackage {
			command = "tar -xf "
		}
	}
	if command += file; !p.cluster.NoPackage {
		command = "sudo " + command
	}
	if !p.cluster.local(node) {
		command += " && rm " + file
	}
	return command
}

// statusCommand uses the default kubeconfig if the administrator has moved adminFile.
func (p *plan) statusCommand() string { return "leasehold status" + p.adminFlag() + " --wait 1m" }

func (p *plan) adminFlag() string {
	if p.Out.Has(adminFile) {
		return " --kubeconfig " + adminFile
	}
	return ""
}

// checkAdminStep returns an error if the step of addAdminStep would fail.
func (p *plan) checkAdminStep() error {
	if _, err := p.Place.Clients(); err != nil && fileset.Exists(adminFile) {
		return fmt.Errorf("nothing was changed, because %s cannot be renewed; specify --ca-cert and --ca-key: %w", adminFile, err)
	}
	return nil
}

// addAdminStep renews adminFile, if there is one, which also updates its list of nodes.
func (p *plan) addAdminStep() {
	if fileset.Exists(adminFile) {
		p.run("leasehold kubeconfig%s --user admin --force", p.placeFlags())
	}
}

// savedScript returns a free name for an unfinished change of the members, when another command writes a script.
func (p *plan) savedScript(taken string) string {
	path := filepath.Join(p.Place.Dir, "members.sh")
	for n := 2; fileset.Exists(path) || path == taken; n++ {
		path = filepath.Join(p.Place.Dir, fmt.Sprintf("members-%d.sh", n))
	}
	return path
}

// pendingScript returns the script if it is an unfinished change of the members.
func (p *plan) pendingScript() []byte {
	if script, _ := p.Out.Read(p.script()); strings.Contains(string(script), changesMembers) && fileset.Exists(p.previousSite()) {
		return script
	}
	return nil
}

// changesMembers is the second line of a script that adds or removes a node.
const changesMembers = "# These steps change the members.\n"

// addScript saves the steps. The script first builds and validates the bundles again. Once it has succeeded, it deletes them, because they
// contain keys, and itself.
func (p *plan) addScript() {
	self := " " + printable.ShellWord(p.script()) + "\n"
	if pending := p.pendingScript(); pending != nil {
		saved := p.savedScript("")
		p.Out.Put(saved, []byte(strings.TrimSuffix(string(pending), self)+" "+printable.ShellWord(saved)+"\n"), 0o700)
		p.note("warning: the script of the last leasehold init has not finished; unless you ran its steps yourself, also run: sh %s", printable.ShellWord(saved))
	}
	here, _ := filepath.Abs(".") // it fails only without a working directory
	start, spent := "set -e\ncd "+printable.ShellWord(here)+"\n", strings.Join(p.spent, " ")
	if p.adopted() && !p.adopts {
		start += fmt.Sprintf("leasehold config bundle%s %s\n", p.dirFlag(), spent)
	}
	if p.members {
		start = changesMembers + start
	}
	p.Out.Put(p.script(), []byte("#!/bin/sh\n"+start+strings.Join(p.lines(), "\n")+"\nrm -f -- "+spent+self), 0o700)
}

// addRetiredCheck stops the steps if a removal has failed. config install checks that too, but only where the node runs.
func (p *plan) addRetiredCheck(removes bool) {
	var ids []string
	for _, node := range p.cluster.retired {
		ids = append(ids, regexp.QuoteMeta(node.ID))
	}
	if len(ids) == 0 {
		return
	}
	members, previous := "leasehold cluster members"+p.adminFlag(), printable.ShellWord(p.previousSite())
	if fileset.Exists(p.previousSite()) && !removes { // otherwise a delivery needs no quorum
		p.run("test ! -e %s || %s >/dev/null || { echo %s; false; }", previous, members, printable.ShellWord(fmt.Sprintf(
			"A retired node may still be a member. If the last leasehold init has taken effect, delete %s. If not, rename it to %s and run leasehold config bundle.",
			p.previousSite(), siteFile)))
	}
	entries, _ := os.ReadDir(p.Place.Dir) // writing reports an error
	for _, entry := range entries {
		saved := filepath.Join(p.Place.Dir, entry.Name())
		if match, _ := filepath.Match("members*.sh", entry.Name()); match && !removes {
			p.run("test ! -e %s || %s >/dev/null || { echo %s; false; }", printable.ShellWord(saved), members,
				printable.ShellWord("A retired node may still be a member. If the steps in "+saved+" have taken effect, delete that file."))
		}
	}
	p.run(`if %s 2>/dev/null | grep -E %s; then echo "This member is retired in %s. Run leasehold cluster remove for it, or undo leasehold init."; false; fi`,
		members, printable.ShellWord("^("+strings.Join(ids, "|")+") "), siteFile)
}
