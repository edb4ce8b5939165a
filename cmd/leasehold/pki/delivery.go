package pki

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/printable"
)

// deliver adds a bundle for each node, and the steps that install them. The steps try every host before they fail, so that a host that is
// down does not keep a revocation from the others.
func (i *installation) deliver(kind string) error {
	if err := i.addUpdates(kind, i.site.Nodes); err != nil {
		return err
	}
	i.addDeliverySteps(kind)
	return nil
}

// addUpdates adds the bundles for configured hosts, or else the steps that adopt their settings and create the bundles.
func (i *installation) addUpdates(kind string, nodes []siteNode) error {
	if i.adopted() {
		return i.addBundles(kind, nodes...)
	}
	i.note("the settings are still only on the hosts, so the steps adopt them first; each host needs this version of leasehold for that")
	i.addAdoptionSteps(nodes)
	return nil
}

func (i *installation) addAdoptionSteps(nodes []siteNode) {
	i.adopts = true
	i.step("# Copy the settings of each host to this machine, and adopt them.")
	i.step("find . -maxdepth 1 -name '*%s' -delete", hostExport)
	for _, node := range nodes {
		file, export := node.fileName(hostExport), "sudo leasehold config export"
		if i.site.NoPackage {
			export = "leasehold config export " + string(i.site.home(node))
		}
		fetch := i.site.on(node, fmt.Sprintf("(umask 077 && %s >%s.tmp)", export, file))
		if i.site.local(node) {
			fetch += fmt.Sprintf(" && mv %s.tmp %[1]s", file)
		} else {
			fetch += fmt.Sprintf(" && scp %s%s.tmp %[2]s && %s", node.scpHome(), file, i.site.on(node, "rm "+file+".tmp"))
		}
		i.step(`%s || echo "skipped %s"`, fetch, node.API.host)
	}
	prefer := ""
	if i.prefer != "" {
		prefer = " --prefer " + printable.ShellWord(i.prefer)
	}
	i.step("leasehold config adopt%s%s ./*%s", i.dirFlag(), prefer, hostExport)
	i.step("rm ./*%s", hostExport)
}

func (i *installation) addDeliverySteps(kind string) {
	i.addRetiredCheck()
	i.step("# Install each bundle on its host. The output says if a restart is needed.")
	i.step("missed=")
	for _, node := range i.site.Nodes {
		install := i.installCommand(node, kind)
		if kind == renewedBundle && i.hasEtcdPort(node) {
			install += " && " + copyEtcdClient
		}
		if install = i.site.on(node, install); !i.site.local(node) {
			install = node.copyCommand(kind) + " && " + install
		}
		i.step(`%s || missed="$missed %s"`, install, node.ID)
	}
	i.step(`test -z "$missed" || { echo "NOT UPDATED:$missed. Fix the errors above, and repeat these steps."; false; }`)
	i.step("%s", statusCommand())
}

// addMemberSteps updates the hosts that stay in the cluster. A host with local edits stops the steps before a new node starts without
// those edits. A host that cannot be reached does not, because it may be lost too.
func (i *installation) addMemberSteps() {
	i.addRetiredCheck()
	i.step("# Update the other hosts. Their nodes and proxies reload the files.")
	for _, node := range i.members {
		install := i.site.on(node, i.installCommand(node, updateBundle))
		if !i.site.local(node) {
			install = fmt.Sprintf(`if %s; then %s; else echo "NOT UPDATED: %s. Unless it is lost, run leasehold config bundle when it is back."; fi`,
				node.copyCommand(updateBundle), install, node.ID)
		}
		i.step("%s", install)
	}
}

// installCommand returns the command that installs a bundle on a node's host, and marks the bundle as spent.
func (i *installation) installCommand(node siteNode, kind string) string {
	file, command := node.fileName(kind), "leasehold config install "
	i.spent = append(i.spent, file)
	if kind == renewedBundle && !i.adopted() { // it replaces only certificates, and the host may run v0.4.0
		if command = "tar -C /etc -xf "; i.site.NoPackage {
			command = "tar -xf "
		}
	}
	if command += file; !i.site.NoPackage {
		command = "sudo " + command
	}
	if !i.site.local(node) {
		command += " && rm " + file
	}
	return command
}

// statusCommand uses the default kubeconfig if the administrator has moved adminFile.
func statusCommand() string { return "leasehold status" + adminFlag() + " --wait 1m" }

func adminFlag() string {
	if exists(adminFile) {
		return " --kubeconfig " + adminFile
	}
	return ""
}

// checkAdminStep returns an error if the step of addAdminStep would fail.
func (i *installation) checkAdminStep() error {
	if _, err := i.place.clients(); err != nil && exists(adminFile) {
		return fmt.Errorf("nothing was changed, because %s cannot be renewed; specify --ca-cert and --ca-key: %w", adminFile, err)
	}
	return nil
}

// addAdminStep renews adminFile, if there is one, which also updates its list of nodes.
func (i *installation) addAdminStep() {
	if exists(adminFile) {
		i.step("leasehold kubeconfig%s --user admin --force", i.placeFlags())
	}
}

func (i *installation) script() string { return filepath.Join(i.place.dir, "deliver.sh") }

// savedScript returns a free name for an unfinished change of the members, when another command writes a script.
func (i *installation) savedScript(taken string) string {
	path := filepath.Join(i.place.dir, "members.sh")
	for n := 2; exists(path) || path == taken; n++ {
		path = filepath.Join(i.place.dir, fmt.Sprintf("members-%d.sh", n))
	}
	return path
}

// pendingScript returns the script if it is an unfinished change of the members.
func (i *installation) pendingScript() []byte {
	if script, _ := i.out.read(i.script()); strings.Contains(string(script), changesMembers) && exists(i.previousSite()) {
		return script
	}
	return nil
}

// changesMembers is the second line of a script that adds or removes a node.
const changesMembers = "# These steps change the members.\n"

// addScript saves the steps. The script first builds and validates the bundles again. Once it has succeeded, it deletes them, because they
// contain keys, and itself.
func (i *installation) addScript() {
	self := " " + printable.ShellWord(i.script()) + "\n"
	if pending := i.pendingScript(); pending != nil {
		saved := i.savedScript("")
		i.out.put(saved, []byte(strings.TrimSuffix(string(pending), self)+" "+printable.ShellWord(saved)+"\n"), 0o700)
		i.note("warning: the script of the last leasehold init has not finished; unless you ran its steps yourself, also run: sh %s", printable.ShellWord(saved))
	}
	here, _ := filepath.Abs(".") // it fails only without a working directory
	start, spent := "set -e\ncd "+printable.ShellWord(here)+"\n", strings.Join(i.spent, " ")
	if i.adopted() && !i.adopts {
		start += fmt.Sprintf("leasehold config bundle%s %s\n", i.dirFlag(), spent)
	}
	if len(i.members) > 0 {
		start = changesMembers + start
	}
	i.out.put(i.script(), []byte("#!/bin/sh\n"+start+strings.Join(i.steps, "\n")+"\nrm -f -- "+spent+self), 0o700)
}

// previousSite has the list of nodes from before a change whose script has not finished.
func (i *installation) previousSite() string { return filepath.Join(i.place.dir, siteFile+".previous") }

// addRetiredCheck stops the steps if a removal has failed. config install checks that too, but only where the node runs.
func (i *installation) addRetiredCheck() {
	var ids []string
	for _, node := range i.site.retired {
		ids = append(ids, regexp.QuoteMeta(node.ID))
	}
	if len(ids) == 0 {
		return
	}
	members, previous := "leasehold cluster members"+adminFlag(), printable.ShellWord(i.previousSite())
	if exists(i.previousSite()) && i.former == nil { // otherwise a delivery needs no quorum
		i.step("test ! -e %s || %s >/dev/null || { echo %s; false; }", previous, members, printable.ShellWord(fmt.Sprintf(
			"A retired node may still be a member. If the last leasehold init has taken effect, delete %s. If not, rename it to %s and run leasehold config bundle.",
			i.previousSite(), siteFile)))
	}
	entries, _ := os.ReadDir(i.place.dir) // writing reports an error
	for _, entry := range entries {
		saved := filepath.Join(i.place.dir, entry.Name())
		if match, _ := filepath.Match("members*.sh", entry.Name()); match && i.former == nil {
			i.step("test ! -e %s || %s >/dev/null || { echo %s; false; }", printable.ShellWord(saved), members,
				printable.ShellWord("A retired node may still be a member. If the steps in "+saved+" have taken effect, delete that file."))
		}
	}
	i.step(`if %s 2>/dev/null | grep -E %s; then echo "This member is retired in %s. Run leasehold cluster remove for it, or undo leasehold init."; false; fi`,
		members, printable.ShellWord("^("+strings.Join(ids, "|")+") "), siteFile)
}

func (i *installation) dirFlag() string {
	if i.place.dir == "pki" {
		return ""
	}
	return " --dir " + printable.ShellWord(i.place.dir)
}

// placeFlags returns the flags by which leasehold kubeconfig finds the CA, each after a space.
func (i *installation) placeFlags() string {
	if i.place.ca.Cert == "" {
		return i.dirFlag()
	}
	return i.dirFlag() + " --ca-cert " + printable.ShellWord(i.place.ca.Cert) + " --ca-key " + printable.ShellWord(i.place.ca.Key)
}

// on returns the step that runs a command on a node's host.
func (s *site) on(node siteNode, command string) string {
	switch {
	case s.local(node):
		return command
	case s.NoPackage:
		return fmt.Sprintf("ssh -n %s %s", node.login(node.API.host), printable.ShellWord(command))
	}
	return fmt.Sprintf("ssh -t %s %s", node.login(node.API.host), printable.ShellWord(command)) // sudo may ask for a password
}

// local reports whether a node's steps run in the working directory, without ssh.
func (s *site) local(node siteNode) bool { return s.NoPackage && node.API.loopback() }

func (n siteNode) copyCommand(kind string) string {
	return "scp " + n.fileName(kind) + " " + n.scpHome()
}

func (n siteNode) scpHome() string {
	host := n.API.host
	if strings.Contains(host, ":") {
		host = "[" + host + "]"
	}
	return printable.ShellWord(n.login(host) + ":")
}
